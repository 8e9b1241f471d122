/**
 * The `unreachable` routes that drop traffic to a mesh address while it has no mesh route.
 *
 * They are independent of the firewall's barrier. Losing one of the two, to a network service that deletes foreign
 * routes or to a flushed firewall, leaks nothing.
 */
import {
  comparePrefixes,
  containsPrefix,
  hostPrefix,
  indexPrefixes,
  isCatchAll,
  mergePrefixes,
  type Prefix,
  textsOf,
  uniquePrefixes,
} from "../../ip/index.ts";
import {
  type BlockList,
  EMPTY_BLOCK_LIST,
  isPlausiblePodCIDR,
  MAX_BLOCKED_RANGES,
  subtracter,
  updateBlockList,
} from "../blocked/list.ts";
import { blockedLocationIPs, type LocationIPsInput } from "../blocked/location-ips.ts";
import type { NodeFacts } from "../facts/node.ts";
import { type Route, type Rule, unreachableRoute } from "../host-state.ts";
import { BLOCKED_METRIC, MAIN_TABLE, POLICY_TABLE, RULE_PRIORITY } from "../names.ts";
import type { PlanInput } from "../options.ts";
import { isAddOn } from "../overlay/index.ts";
import { hostProblem, type Problem } from "../problems.ts";
import { hasTunnels } from "../topology/topology.ts";
import { type AddressTable, isRemote } from "./address-table.ts";
import { isLeftToCni } from "./vicinity.ts";

export interface UnreachableInput extends LocationIPsInput, Pick<PlanInput, "blocked" | "now"> {
  /** See `HostRouting`. */
  readonly refused: readonly Prefix[];
  /**
   * In add-on mode, whether the neighbours' pod CIDRs get a fallback too. While the CNI's routes are missing,
   * packets from WireGuard would otherwise leave by the default route.
   */
  readonly blocksNeighbours: boolean;
}

/** What is blocked although no live node has it. */
export interface Blocked {
  /** The input of the next plan. */
  readonly list: BlockList;
  /** The allowed-location-ips that no live node serves. */
  readonly locationIPs: readonly Prefix[];
}

export interface UnreachablePlan {
  /** Fallback routes that block both the pods and the host itself. */
  readonly routes: readonly Route[];
  /** The ranges that get none, because the host itself needs something inside them. */
  readonly needed: readonly Prefix[];
  readonly blocked: Blocked;
  readonly problems: readonly Problem[];
}

/**
 * Plans `unreachable` routes for the subnet, every Peer's allowed IPs, other locations' allowed-location-ips,
 * the block list, and the pod CIDR of every Node, even one that is not ready. This node's pod CIDR is included,
 * because the pod bridge may be missing or down. Default routes are skipped, and so are the pod CIDRs of neighbours
 * that another CNI routes.
 *
 * These prefixes are `needed` instead:
 * - A Peer's prefix that contains a node's internal IP or endpoint, a tunnel endpoint, the API server or a
 *   local network. The subnet and pod CIDRs get no exemption for node addresses, or one bad annotation would
 *   unblock them on every host.
 * - The subnet or a pod CIDR that overlaps a local network or the API server, which would lock the host out.
 * - Prefixes that were refused a route.
 * - An allowed-location-ip that is down and contains something that the host needs. The rest gets routes.
 */
export function planUnreachable(input: UnreachableInput): UnreachablePlan {
  const { facts, vicinity, options, underlay, refused, blocksNeighbours } = input;
  const ownPods = vicinity.own?.podCIDRs ?? [];
  const hasFallback = (node: NodeFacts) =>
    !isLeftToCni(node, vicinity, options) || (isAddOn(options) ? blocksNeighbours : !vicinity.isNear(node));
  const podCIDRs = facts.nodes.filter(hasFallback).flatMap((node) => node.podCIDRs);
  const meshPrefixes = [options.subnet, ...podCIDRs].filter(({ length }) => length > 0);
  // Blocking a prefix inside this node's pod CIDR would cut off local pods, whatever object claims it.
  const isInOwnPods = (prefix: Prefix) => ownPods.some((pods) => containsPrefix(pods, prefix));
  const peerPrefixes = facts.peers
    .flatMap((peer) => peer.allowedIPs)
    .filter((prefix) => prefix.length > 0 && !isInOwnPods(prefix));
  const nodeAddresses = indexPrefixes(
    peerPrefixes.length === 0 ? [] : facts.nodes.flatMap(underlayAddresses),
  );
  const isNeeded = (prefix: Prefix) =>
    nodeAddresses.within(prefix).length > 0 || underlay.conflictWith(prefix) !== undefined;

  const locationIPs = blockedLocationIPs(input);
  const candidates = [...meshPrefixes, ...peerPrefixes.filter((prefix) => !isNeeded(prefix))];
  const blocked = uniquePrefixes([
    ...candidates.filter((prefix) => !underlay.overlapsLocal(prefix)),
    ...ownPods.filter((prefix) => underlay.isFreeForPods(prefix)),
    ...locationIPs.routed,
    ...locationIPs.down,
    ...locationIPs.parts,
  ]).sort(comparePrefixes);
  const blockedTexts = textsOf(blocked);
  const rest = [
    ...candidates,
    ...peerPrefixes,
    ...locationIPs.guarded,
    ...refused.filter((prefix) => !isInOwnPods(prefix)),
  ];
  const { list, routes: listRoutes, problems } = planBlockList(input, podCIDRs);
  return {
    routes: [...blocked.map((prefix) => unreachableRoute(prefix, MAIN_TABLE)), ...listRoutes],
    needed: uniquePrefixes(rest.filter(({ text }) => !blockedTexts.has(text))).sort(comparePrefixes),
    blocked: { list, locationIPs: [...locationIPs.down, ...locationIPs.guarded].sort(comparePrefixes) },
    problems,
  };
}

/** The block list, and routes that leave out the addresses that this host needs for as long as it needs them. */
function planBlockList(input: UnreachableInput, podCIDRs: readonly Prefix[]) {
  const { facts, topology, options, underlay, refused, blocked, now } = input;
  if (blocked === undefined) return { list: EMPTY_BLOCK_LIST, routes: [], problems: [] };
  // No route is removed from a host that is excluded from the mesh.
  const requests = topology.own && blocked.requests;
  const list = updateBlockList(blocked.list, {
    facts,
    subnet: options.subnet,
    podCIDRs,
    refused,
    requests,
    now,
  });
  const ranges = list.ranges.map(({ range }) => range);
  const withoutNeeded = subtracter([
    ...underlay.local,
    ...options.serviceCIDRs,
    ...facts.nodes.flatMap((node) => node.podCIDRs).filter((p) => !isPlausiblePodCIDR(p) && !isCatchAll(p)),
    ...ranges.flatMap((range) => underlay.protectedWithin(range)),
    ...(ranges.length === 0 ? [] : facts.nodes).flatMap(underlayAddresses),
  ]);
  const isFull = list.evicted > 0 && ranges.length === MAX_BLOCKED_RANGES;
  const message = `the block list has reached ${MAX_BLOCKED_RANGES} ranges, and the oldest are no longer blocked`;
  return {
    list,
    routes: ranges.flatMap(withoutNeeded).map((range) => unreachableRoute(range, MAIN_TABLE, BLOCKED_METRIC)),
    problems: isFull ? [hostProblem(topology.hostname, "block-list-full", message)] : [],
  };
}

function underlayAddresses({ endpoints, hosts }: NodeFacts): Prefix[] {
  const announced = endpoints.filter((endpoint) => endpoint.kind === "address");
  return [...hosts, ...announced.map(({ address }) => hostPrefix(address))];
}

/**
 * Blocks local pods, in the policy table, from the ranges that have no `unreachable` route in the main table.
 * @param needed see `UnreachablePlan`
 * @param forHostsOnly blocked for local pods and for Peers even if they have a route
 */
export function blockPods(
  { topology, vicinity }: Pick<UnreachableInput, "topology" | "vicinity">,
  addresses: AddressTable,
  needed: readonly Prefix[],
  forHostsOnly: readonly Prefix[],
): { readonly routes: readonly Route[]; readonly rules: readonly Rule[] } {
  const unroutedParts = (prefix: Prefix) =>
    addresses.withoutOthers(prefix, (entry) => isRemote(entry) && entry.route !== "unicast");
  const ranges = needed.filter((prefix) => unroutedParts(prefix).length > 0);
  const forHosts = forHostsOnly.filter((prefix) => {
    const entry = addresses.lookup(prefix);
    return entry?.prefix.text === prefix.text && entry.route !== "none";
  });
  const rule = { priority: RULE_PRIORITY, table: POLICY_TABLE };
  const forPods = (vicinity.own?.podCIDRs ?? []).flatMap((from) =>
    [...ranges, ...forHosts]
      .filter(({ family }) => family === from.family)
      .map((to) => ({ ...rule, from, to })),
  );
  // Other locations have tunnels of their own to these addresses, so only Peers send to them through this host's.
  const forPeers = (hasTunnels(topology) ? forHosts : []).map(
    (to): Rule => ({ ...rule, to, inputLink: "mesh" }),
  );
  const blocked = [...mergePrefixes(ranges.flatMap(unroutedParts)), ...forHosts];
  return {
    routes: blocked.map((destination) => unreachableRoute(destination, POLICY_TABLE)),
    rules: [...forPods, ...forPeers],
  };
}
