/** Removes the allowed-location-ips that may not compete for their prefix, above all by Kilo's rules. */
import {
  type Address,
  containsPrefix,
  createPrefixIndex,
  hostPrefix,
  isCatchAll,
  networkOf,
  type Prefix,
  type PrefixEntry,
  type PrefixIndex,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import type { Problem } from "../problems.ts";
import { type Claim, describeClaim, lostClaimProblem } from "./claims.ts";
import { compareBytes } from "./order.ts";
import type { Topology } from "./topology.ts";

export interface SegmentLocationIPs {
  readonly name: string;
  /** Pod CIDRs and internal IPs, without the tunnel address. */
  readonly ownPrefixes: readonly Prefix[];
  readonly tunnelAddress: Address;
  /** The allowed-location-ips of the members, sorted by text and without duplicates. */
  readonly requested: readonly Prefix[];
}

/** `other` describes what the prefix conflicts with. */
interface DroppedLocationIP {
  readonly segment: string;
  readonly prefix: Prefix;
  readonly other: string;
}

/**
 * Several members of a segment may list one prefix, and only the first claim counts.
 * @param claims of all kinds, in order of precedence
 */
export function screenLocationIPs(
  topology: Topology,
  claims: readonly Claim[],
): { readonly claims: readonly Claim[]; readonly problems: readonly Problem[] } {
  if (!claims.some(({ kind }) => kind === "allowed-location-ip")) return { claims, problems: [] };
  const overlapOf = rulesFor(topology.mode).nestsLocationIPs
    ? catchAllOverlaps(claims)
    : kiloOverlaps(topology);
  const seen = new Set<string>();
  const problems: Problem[] = [];
  const kept = claims.filter((claim) => {
    if (claim.kind !== "allowed-location-ip") return true;
    const key = entryKey(claim.prefix, claim.holder.name);
    if (seen.has(key)) return false;
    seen.add(key);
    const other = overlapOf(claim);
    if (other !== undefined) problems.push(lostClaimProblem(claim, `overlaps ${other}`));
    return other === undefined;
  });
  return { claims: kept, problems };
}

/** Describes the prefix because of which an allowed-location-ip is ignored, if there is one. */
type OverlapOf = (claim: Claim) => string | undefined;

/** As in Kilo, a catch-all is ignored if it contains a network of a Peer or of another segment. */
function catchAllOverlaps(claims: readonly Claim[]): OverlapOf {
  const networks = claims.filter(({ kind }) => kind === "allowed-location-ip" || kind === "allowed IP");
  return ({ prefix, holder }) => {
    if (!isCatchAll(prefix)) return undefined;
    const inside = networks.find((other) => other.holder !== holder && containsPrefix(prefix, other.prefix));
    return inside && describeClaim(inside);
  };
}

function kiloOverlaps({ segments, peers }: Topology): OverlapOf {
  const dropped = droppedByKilo(
    segments.map(({ name, members, tunnelAddress }) => ({
      name,
      tunnelAddress,
      ownPrefixes: members.flatMap(({ podCIDRs, hosts }) => [...podCIDRs, ...hosts]),
      requested: requestedLocationIPs(members),
    })),
    peers.flatMap(({ name, allowedIPs }) =>
      allowedIPs.map((each) => ({ peer: name, prefix: networkOf(each) })),
    ),
  );
  const others = new Map(dropped.map(({ segment, prefix, other }) => [entryKey(prefix, segment), other]));
  return ({ prefix, holder }) => others.get(entryKey(prefix, holder.name));
}

/** Sorted by text and without duplicates. */
export function requestedLocationIPs(members: readonly ReadyNode[]): Prefix[] {
  const requested = uniquePrefixes(members.flatMap((node) => node.allowedLocationIPs));
  return requested.sort((a, b) => compareBytes(a.text, b.text));
}

/**
 * Returns the prefixes that are dropped in a mixed mesh. This must match Kilo exactly, so that all leaders
 * agree. Segments are processed in order, and a prefix is dropped if:
 * - It overlaps a prefix of another segment that has not been dropped. Of equal prefixes, the last one wins.
 * - Its first address is in any pod CIDR or internal IP, or is the tunnel address of this or an earlier
 *   segment.
 * - It overlaps an allowed IP of an external Peer.
 */
export function droppedByKilo(
  segments: readonly SegmentLocationIPs[],
  peerAllowedIPs: readonly { readonly peer: string; readonly prefix: Prefix }[],
): DroppedLocationIP[] {
  const listed = indexByOwner(segments, ({ requested }) => requested);
  const ofNodes = indexByOwner(segments, ({ ownPrefixes }) => ownPrefixes);
  const ofPeers = createPrefixIndex(
    peerAllowedIPs.map(({ peer, prefix }) => [prefix, `Peer ${peer}`] as const),
  );
  const tunnelAddresses = new Map<string, string>();
  const dropped = new Map<string, DroppedLocationIP>();

  const overlapOf = (prefix: Prefix, segment: string): string | undefined => {
    const isRival = ([other, owner]: PrefixEntry<string>) =>
      owner !== segment && !dropped.has(entryKey(other, owner));
    const overlap =
      listed.covering(prefix).find(isRival) ??
      listed.within(prefix).find(isRival) ??
      ofNodes.covering(hostPrefix(prefix.base))[0] ??
      ofPeers.covering(prefix)[0] ??
      ofPeers.within(prefix)[0];
    if (overlap !== undefined) return `${overlap[0].text} of ${overlap[1]}`;
    const owner = tunnelAddresses.get(prefix.base.text);
    return owner && `the tunnel address of ${owner}`;
  };
  for (const { name: segment, tunnelAddress, requested } of segments) {
    tunnelAddresses.set(tunnelAddress.text, segment);
    for (const prefix of requested) {
      const other = overlapOf(prefix, segment);
      if (other !== undefined) dropped.set(entryKey(prefix, segment), { segment, prefix, other });
    }
  }
  return [...dropped.values()];
}

function indexByOwner(
  segments: readonly SegmentLocationIPs[],
  prefixesOf: (segment: SegmentLocationIPs) => readonly Prefix[],
): PrefixIndex<string> {
  return createPrefixIndex(
    segments.flatMap((segment) => prefixesOf(segment).map((prefix) => [prefix, segment.name] as const)),
  );
}

function entryKey(prefix: Prefix, segment: string): string {
  return `${segment} ${prefix.text}`;
}
