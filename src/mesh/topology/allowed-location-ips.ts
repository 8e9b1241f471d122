/** Drops conflicting allowed-location-ips. This must match Kilo exactly, so that all leaders agree. */
import { type Address, createPrefixIndex, hostPrefix, type Prefix } from "../../ip/index.ts";

export interface SegmentLocationIPs {
  readonly name: string;
  /** Pod CIDRs and internal IPs, without the tunnel address. */
  readonly ownPrefixes: readonly Prefix[];
  readonly tunnelAddress: Address;
  /** The allowed-location-ips of the members, sorted by text and without duplicates. */
  readonly requested: readonly Prefix[];
}

/** `other` describes what the prefix conflicts with. */
export interface DroppedLocationIP {
  readonly segment: string;
  readonly prefix: Prefix;
  readonly other: string;
}

/**
 * Returns the prefixes that each segment keeps. Segments are processed in order, and a prefix is dropped if:
 * - It overlaps a prefix of another segment that has not been dropped. Of equal prefixes, the last one wins.
 * - Its first address is in any pod CIDR or internal IP, or is the tunnel address of this or an earlier
 * segment.
 * - It overlaps an allowed IP of an external Peer.
 */
export function filterLocationIPs(
  segments: readonly SegmentLocationIPs[],
  peerAllowedIPs: readonly { readonly peer: string; readonly prefix: Prefix }[],
): { readonly kept: readonly (readonly Prefix[])[]; readonly dropped: readonly DroppedLocationIP[] } {
  const conflicts = new ConflictFinder(segments, peerAllowedIPs);
  const dropped: DroppedLocationIP[] = [];
  const kept = segments.map((segment, i) => {
    return segment.requested.filter((prefix) => {
      const other = conflicts.find(prefix, i);
      if (other === undefined) return true;
      conflicts.markDropped(prefix, i);
      dropped.push({ segment: segment.name, prefix, other });
      return false;
    });
  });
  return { kept, dropped };
}

/** Finds conflicts without comparing every pair of prefixes. */
class ConflictFinder {
  /** Maps each tunnel address to the index of its segment. */
  readonly #tunnelAddresses: ReadonlyMap<string, number>;
  readonly #segments: readonly SegmentLocationIPs[];
  readonly #entries;
  readonly #prefixes;
  readonly #peers;
  readonly #dropped = new Set<string>();

  constructor(
    segments: readonly SegmentLocationIPs[],
    peers: readonly { readonly peer: string; readonly prefix: Prefix }[],
  ) {
    this.#tunnelAddresses = new Map(segments.map(({ tunnelAddress }, i) => [tunnelAddress.text, i]));
    this.#segments = segments;
    this.#entries = createPrefixIndex(
      segments.flatMap(({ requested }, i) => requested.map((prefix) => [prefix, i] as const)),
    );
    this.#prefixes = createPrefixIndex(
      segments.flatMap(({ ownPrefixes, name }) => ownPrefixes.map((prefix) => [prefix, name] as const)),
    );
    this.#peers = createPrefixIndex(peers.map(({ peer, prefix }) => [prefix, peer] as const));
  }

  find(prefix: Prefix, segment: number): string | undefined {
    return this.#otherEntry(prefix, segment) ?? this.#meshPrefix(prefix, segment) ?? this.#peer(prefix);
  }

  markDropped(prefix: Prefix, segment: number): void {
    this.#dropped.add(entryKey(prefix, segment));
  }

  #otherEntry(prefix: Prefix, segment: number): string | undefined {
    for (const find of [this.#entries.covering, this.#entries.within]) {
      for (const [other, owner] of find.call(this.#entries, prefix)) {
        if (owner === segment || this.#dropped.has(entryKey(other, owner))) continue;
        return `${other.text} of ${this.#segments[owner]?.name}`;
      }
    }
    return undefined;
  }

  #meshPrefix(prefix: Prefix, segment: number): string | undefined {
    const [covering] = this.#prefixes.covering(hostPrefix(prefix.base));
    if (covering !== undefined) return `${covering[0].text} of ${covering[1]}`;
    const owner = this.#tunnelAddresses.get(prefix.base.text);
    const isAssigned = owner !== undefined && owner <= segment;
    return isAssigned ? `the tunnel address of ${this.#segments[owner]?.name}` : undefined;
  }

  #peer(prefix: Prefix): string | undefined {
    const overlap = this.#peers.covering(prefix)[0] ?? this.#peers.within(prefix)[0];
    return overlap && `${overlap[0].text} of Peer ${overlap[1]}`;
  }
}

function entryKey(prefix: Prefix, segment: number): string {
  return `${segment} ${prefix.text}`;
}
