/**
 * The block list: pod ranges that no Node has any more. Services, DNS caches and long-lived clients keep
 * sending to them, and without a block that traffic would follow the default route unencrypted.
 *
 * Only pod ranges are kept. Internal IPs, allowed-location-ips and Peers' networks exist without the mesh, so
 * removing their object gives them back to the host's own routes.
 */
import {
  comparePrefixes,
  createPrefixIndex,
  indexPrefixes,
  isCatchAll,
  mergePrefixes,
  type Prefix,
  subtractPrefixes,
  textsOf,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { PeerFacts } from "../facts/peer.ts";
import type { ReleaseRequest } from "./release-requests.ts";

/** Each range costs a route and a firewall element. Even a /12 of /24s cannot fragment into more. */
export const MAX_BLOCKED_RANGES = 2_048;

export interface BlockedRange {
  readonly range: Prefix;
  /** When the newest part of the range was blocked, in Unix seconds. */
  readonly since: number;
}

export interface BlockList {
  /** Sorted and merged. */
  readonly ranges: readonly BlockedRange[];
  /** The merged pod CIDRs of the current Nodes. The next update blocks what is missing from them. */
  readonly inUse: readonly Prefix[];
  /**
   * The current allowed-location-ips, and the Peers' prefixes that overlap a pod range. They tell a new claim
   * from an old one, and the route of an allowed-location-ip from that of a pod CIDR.
   */
  readonly networks: readonly Prefix[];
  /** The texts of the release requests that have been carried out. */
  readonly handled: readonly string[];
  /** How many ranges were dropped because the list was full. */
  readonly evicted: number;
}

export const EMPTY_BLOCK_LIST: BlockList = { ranges: [], inUse: [], networks: [], handled: [], evicted: 0 };

export interface BlockListUpdate {
  readonly facts: { readonly nodes: readonly NodeFacts[]; readonly peers: readonly PeerFacts[] };
  readonly subnet: Prefix;
  /** The current pod CIDRs that this host blocks. It leaves the others to another CNI. */
  readonly podCIDRs: readonly Prefix[];
  /** Prefixes that get no route. They cannot take over a range. */
  readonly refused: readonly Prefix[];
  /** Undefined if requests have to wait. */
  readonly requests: readonly ReleaseRequest[] | undefined;
  /** Unix seconds. */
  readonly now: number;
}

/**
 * Adds the pod ranges that have disappeared, and releases what was reassigned or requested.
 *
 * A claim that is wider than a range releases it only if the claim is new. A Peer that has always had
 * 10.0.0.0/8 was not meant to receive a deleted Node's traffic, and would forward it unencrypted.
 */
export function updateBlockList(previous: BlockList, update: BlockListUpdate): BlockList {
  const { facts, subnet, podCIDRs, refused, requests, now } = update;
  const allPodCIDRs = facts.nodes.flatMap((node) => node.podCIDRs);
  const assigned = [subnet, ...allPodCIDRs.filter(isPlausiblePodCIDR)].filter(isClaim);
  const locationIPs = facts.nodes.flatMap((node) => node.allowedLocationIPs).filter(isClaim);
  const peerPrefixes = facts.peers.flatMap((peer) => peer.allowedIPs).filter(isClaim);
  const claims = [...locationIPs, ...peerPrefixes];

  const known = textsOf(previous.networks);
  const isNew = ({ text }: Prefix) => !known.has(text);
  const unrouted = textsOf(refused);
  const newClaims = claims.filter((claim) => isNew(claim) && !unrouted.has(claim.text));
  const pending = requests?.filter(({ text }) => !previous.handled.includes(text)) ?? [];
  const inUse = mergePrefixes(podCIDRs.filter(isPlausiblePodCIDR));
  const gone = without(
    previous.inUse.map((range) => ({ range, since: now })),
    // Without a stored list, the parts of a split allowed-location-ip are recovered like pod CIDRs.
    [...inUse, ...locationIPs.filter(isNew)],
  );
  const candidates = [...without(previous.ranges, newClaims), ...gone];
  const inside = indexPrefixes(claims);
  const all = merged(
    without(candidates, [
      ...assigned,
      ...candidates.flatMap(({ range }) => inside.within(range).map(([claim]) => claim)),
      ...pending.map(({ range }) => range),
    ]),
  );
  const ranges = newest(all);

  const podRanges = [...inUse, ...ranges.map(({ range }) => range)];
  const pods = indexPrefixes(podRanges);
  const overlapping = peerPrefixes.filter(
    (prefix) => pods.within(prefix).length + pods.covering(prefix).length > 0,
  );
  return {
    ranges,
    inUse,
    networks: uniquePrefixes([...locationIPs, ...overlapping]).sort(comparePrefixes),
    handled: requests?.map(({ text }) => text) ?? previous.handled,
    evicted: previous.evicted + all.length - ranges.length,
  };
}

/** Whatever is wider is a mistake, and deleting its Node must undo it. Nodes usually get a /24 or a /64. */
export function isPlausiblePodCIDR({ family, length }: Prefix): boolean {
  return length >= (family === 4 ? 16 : 48);
}

function isClaim(prefix: Prefix): boolean {
  return !isCatchAll(prefix);
}

function without(ranges: readonly BlockedRange[], holes: readonly Prefix[]): BlockedRange[] {
  const subtract = subtracter(holes);
  return ranges.flatMap(({ range, since }) => subtract(range).map((part) => ({ range: part, since })));
}

/** Returns a function that cuts the holes out of a prefix, in time that does not grow with the other holes. */
export function subtracter(holes: readonly Prefix[]): (prefix: Prefix) => Prefix[] {
  const index = indexPrefixes(holes);
  return (prefix) =>
    subtractPrefixes(
      prefix,
      [...index.covering(prefix), ...index.within(prefix)].map(([hole]) => hole),
    );
}

/** Autoscaled clusters delete thousands of Nodes, but their ranges are adjacent. */
function merged(ranges: readonly BlockedRange[]): BlockedRange[] {
  const times = createPrefixIndex(ranges.map(({ range, since }) => [range, since] as const));
  return mergePrefixes(ranges.map(({ range }) => range)).map((range) => ({
    range,
    since: times.within(range).reduce((latest, [, since]) => Math.max(latest, since), 0),
  }));
}

/** The oldest ranges are the least likely to still receive traffic. */
function newest(ranges: readonly BlockedRange[]): readonly BlockedRange[] {
  if (ranges.length <= MAX_BLOCKED_RANGES) return ranges;
  const kept = new Set(ranges.toSorted((a, b) => b.since - a.since).slice(0, MAX_BLOCKED_RANGES));
  return ranges.filter((range) => kept.has(range));
}
