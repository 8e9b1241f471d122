/** Drops conflicting allowed-location-ips, by Kilo's rules in a mixed mesh and otherwise by seniority. */
import {
  type Address,
  createPrefixIndex,
  hostPrefix,
  isCatchAll,
  type Prefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import { compareSeniority, compareTenure, isOlder } from "../facts/seniority.ts";
import { compareBytes } from "./order.ts";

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

interface NumberedSegment {
  readonly name: string;
  readonly members: readonly ReadyNode[];
  readonly tunnelAddress: Address;
}

/**
 * Returns the prefixes that each segment keeps, sorted by text. Nested prefixes are kept, and the longest
 * match wins. A prefix is dropped if:
 * - An incumbent in another segment has the same one. Among equals the last segment wins, as in Kilo.
 * - A Peer that is not newer has the same one.
 * - It is a catch-all that contains a prefix of a Peer or of another segment, as in Kilo.
 * - It is a tunnel address, or lies in a pod CIDR or is an internal IP of a node that is not newer.
 */
export function keepNestedLocationIPs(
  segments: readonly NumberedSegment[],
  peers: readonly ReadyPeer[],
): ReturnType<typeof filterLocationIPs> {
  const nodes = segments.flatMap((segment) => segment.members.map((node) => ({ node, segment })));
  const ofNodes = createPrefixIndex(
    nodes.flatMap((entry) =>
      [...entry.node.podCIDRs, ...entry.node.hosts].map((prefix) => [prefix, entry] as const),
    ),
  );
  const ofPeers = new Map(
    peers
      .toSorted((a, b) => compareSeniority(b, a))
      .flatMap((peer) => peer.allowedIPs.map(({ text }) => [text, peer] as const)),
  );
  const tunnelAddresses = new Map(
    segments.map(({ name, tunnelAddress }) => [hostPrefix(tunnelAddress).text, name]),
  );
  const listed = createPrefixIndex([
    ...peers
      .toSorted(compareSeniority)
      .flatMap((peer) => peer.allowedIPs.map((prefix) => [prefix, `Peer ${peer.name}`] as const)),
    ...nodes.flatMap(({ node, segment }) =>
      node.allowedLocationIPs.map((prefix) => [prefix, segment.name] as const),
    ),
  ]);
  const conflictOf = (prefix: Prefix, node: ReadyNode, segment: string): string | undefined => {
    const inside = isCatchAll(prefix) && listed.within(prefix).find(([, owner]) => owner !== segment);
    if (inside) return `${inside[0].text} of ${inside[1]}`;
    const tunnel = tunnelAddresses.get(prefix.text);
    if (tunnel !== undefined) return `the tunnel address of ${tunnel}`;
    const own = ofNodes.covering(prefix).find(([, other]) => !isOlder(node, other.node));
    if (own !== undefined) return `${own[0].text} of ${own[1].segment.name}`;
    const peer = ofPeers.get(prefix.text);
    return peer === undefined || isOlder(node, peer) ? undefined : `${prefix.text} of Peer ${peer.name}`;
  };

  const owners = new Map<string, NumberedSegment>();
  const dropped: DroppedLocationIP[] = [];
  const requesting = nodes.filter(({ node }) => node.allowedLocationIPs.length > 0).reverse();
  for (const { node, segment } of requesting.sort((a, b) => compareTenure(a.node, b.node))) {
    for (const prefix of node.allowedLocationIPs) {
      const owner = owners.get(prefix.text);
      if (owner === segment) continue;
      const other =
        owner === undefined ? conflictOf(prefix, node, segment.name) : `${prefix.text} of ${owner.name}`;
      if (other === undefined) owners.set(prefix.text, segment);
      else dropped.push({ segment: segment.name, prefix, other });
    }
  }
  const kept = segments.map((segment) =>
    requestedLocationIPs(segment.members).filter(({ text }) => owners.get(text) === segment),
  );
  return { kept, dropped };
}

/** Sorted by text and without duplicates. */
export function requestedLocationIPs(members: readonly ReadyNode[]): Prefix[] {
  const requested = uniquePrefixes(members.flatMap((node) => node.allowedLocationIPs));
  return requested.sort((a, b) => compareBytes(a.text, b.text));
}

/**
 * Returns the prefixes that each segment keeps in a mixed mesh. This must match Kilo exactly, so that all
 * leaders agree. Segments are processed in order, and a prefix is dropped if:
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
