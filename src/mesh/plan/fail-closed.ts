/**
 * Fail closed: traffic to a mesh address that has no mesh route is dropped, never sent unencrypted.
 *
 * Two independent mechanisms enforce this: fallback `unreachable` routes, and firewall restrictions on
 * forwarded packets. Losing one, to a network service that deletes foreign routes or to a flushed firewall,
 * leaks nothing. Where the host itself needs a destination, only forwarded packets are restricted.
 */
import {
  type Address,
  comparePrefixes,
  containsPrefix,
  createPrefixIndex,
  familyBits,
  hostPrefix,
  isCatchAll,
  mergePrefixes,
  type Prefix,
  subtractPrefixes,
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
import { blockedLocationIPs } from "../blocked/location-ips.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { Route, Rule } from "../host-state.ts";
import { BLOCKED_METRIC, MAIN_TABLE, POLICY_TABLE, RULE_PRIORITY, UNREACHABLE_METRIC } from "../names.ts";
import type { MeshOptions, PlanInput } from "../options.ts";
import { isAddOn } from "../overlay/index.ts";
import type { Problem } from "../problems.ts";
import { hasTunnels, type Topology } from "../topology/topology.ts";
import { linkToMesh } from "./dual-stack.ts";
import type { PlannedRoute } from "./handover.ts";
import { type Claim, isSegment } from "./ownership.ts";
import type { Underlay } from "./underlay.ts";
import type { Vicinity } from "./vicinity.ts";

export interface UnreachableInput extends Pick<PlanInput, "blocked" | "now"> {
  readonly facts: MeshFacts;
  readonly vicinity: Vicinity;
  readonly topology: Topology;
  readonly options: MeshOptions;
  readonly underlay: Underlay;
  /** The winning claims. */
  readonly claims: readonly Claim[];
  /** The same, with each split range replaced by its parts. */
  readonly routedClaims: readonly Claim[];
  /** The host's unicast routes. */
  readonly routes: readonly Route[];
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
  /** Prefixes that the host itself must reach. Only forwarded packets are restricted to the mesh. */
  readonly guarded: readonly Prefix[];
  /**
   * The prefixes among `routes` that the firewall restricts as well. systemd-networkd deletes all foreign routes
   * when it starts, and pods keep sending until the agent restores them. The networks behind Peers and routed
   * allowed-location-ips are omitted, because an administrator may have more specific routes inside them.
   */
  readonly enforcedTwice: readonly Prefix[];
  readonly blocked: Blocked;
  readonly problems: readonly Problem[];
}

/**
 * Plans `unreachable` routes for the subnet, every Peer's allowed IPs, other locations' allowed-location-ips,
 * the block list, and the pod CIDR of every Node, even one that is not ready. This node's pod CIDR is included,
 * because no bridge route exists until its first pod runs. Default routes are skipped, and so are the pod CIDRs
 * of neighbours with `--local=false`, which another CNI routes.
 *
 * These prefixes are only `guarded`, because the host itself needs them:
 * - A Peer's prefix that contains a node's internal IP or endpoint, a tunnel endpoint, the API server or a
 *   local network. The subnet and pod CIDRs get no exemption for node addresses, or one bad annotation would
 *   unblock them on every host.
 * - The subnet or a pod CIDR that overlaps a local network or the API server, which would lock the host out.
 * - Prefixes that were refused a route.
 * - An allowed-location-ip that is down and contains something that the host needs. The rest gets routes.
 */
export function planUnreachable(input: UnreachableInput): UnreachablePlan {
  const { facts, vicinity, options, underlay, refused, blocksNeighbours } = input;
  const { own, isNear, isRemote } = vicinity;
  const isRoutedByCni = (node: NodeFacts) =>
    node !== own &&
    (isAddOn(options) ? !blocksNeighbours && !isRemote(node) : !options.local && isNear(node));
  const podCIDRs = facts.nodes.filter((node) => !isRoutedByCni(node)).flatMap((node) => node.podCIDRs);
  const meshPrefixes = [options.subnet, ...podCIDRs].filter(({ length }) => length > 0);
  // Blocking a prefix inside this node's pod CIDR would cut off local pods, whatever object claims it.
  const isInOwnPods = (prefix: Prefix) => own?.podCIDRs.some((pods) => containsPrefix(pods, prefix)) === true;
  const peerPrefixes = facts.peers
    .flatMap((peer) => peer.allowedIPs)
    .filter((prefix) => prefix.length > 0 && !isInOwnPods(prefix));
  const needed = createPrefixIndex(
    (peerPrefixes.length === 0 ? [] : facts.nodes)
      .flatMap(underlayAddresses)
      .map((prefix) => [prefix, true] as const),
  );
  const isNeeded = (prefix: Prefix) =>
    needed.within(prefix).length > 0 || underlay.conflictWith(prefix) !== undefined;

  const locationIPs = blockedLocationIPs(input);
  const candidates = [...meshPrefixes, ...peerPrefixes.filter((prefix) => !isNeeded(prefix))];
  const blocked = uniquePrefixes([
    ...candidates.filter((prefix) => !underlay.overlapsLocal(prefix)),
    ...locationIPs.routed,
    ...locationIPs.down,
    ...locationIPs.parts,
  ]).sort(comparePrefixes);
  const blockedTexts = textsOf(blocked);
  const firewallTexts = textsOf([...meshPrefixes, ...locationIPs.down, ...exclusivePeerPrefixes(input)]);
  const rest = [
    ...candidates,
    ...peerPrefixes,
    ...locationIPs.guarded,
    ...refused.filter((prefix) => !isInOwnPods(prefix)),
  ];
  const { list, routes: listRoutes, problems } = planBlockList(input, podCIDRs);
  return {
    routes: [...blocked.map(unreachableRoute), ...listRoutes],
    guarded: uniquePrefixes(rest.filter(({ text }) => !blockedTexts.has(text))).sort(comparePrefixes),
    enforcedTwice: [
      ...blocked.filter(({ text }) => firewallTexts.has(text)),
      // Another CNI may reassign a deleted Node's range. Its route would override our unreachable route, but not a
      // firewall entry, so add entries only if Kilomesh routes the location itself.
      ...(options.local ? listRoutes.map(destinationOf) : []),
    ],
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
  const full: Problem = {
    object: { kind: "Host", name: topology.hostname },
    reason: "block-list-full",
    message: `the block list has reached ${MAX_BLOCKED_RANGES} ranges, and the oldest are no longer blocked`,
  };
  return {
    list,
    routes: ranges
      .flatMap(withoutNeeded)
      .map((range) => ({ ...unreachableRoute(range), metric: BLOCKED_METRIC })),
    problems: list.evicted > 0 && ranges.length === MAX_BLOCKED_RANGES ? [full] : [],
  };
}

/** Single addresses and the ranges of joined clusters, in which an administrator has no routes of their own. */
function exclusivePeerPrefixes({ claims }: UnreachableInput): Prefix[] {
  return claims.flatMap(({ holder, prefix }) =>
    !isSegment(holder) && (holder.facts.isFromClusterMesh || prefix.length === familyBits(prefix.family))
      ? [prefix]
      : [],
  );
}

function unreachableRoute(destination: Prefix): Route {
  return { kind: "unreachable", destination, table: MAIN_TABLE, metric: UNREACHABLE_METRIC };
}

function textsOf(prefixes: readonly Prefix[]): ReadonlySet<string> {
  return new Set(prefixes.map(({ text }) => text));
}

function underlayAddresses({ endpoints, hosts }: NodeFacts): Prefix[] {
  const announced = endpoints.filter((endpoint) => endpoint.kind === "address");
  return [...hosts, ...announced.map(({ address }) => hostPrefix(address))];
}

export interface GuardInput {
  readonly facts: MeshFacts;
  readonly vicinity: Vicinity;
  readonly topology: Topology;
  readonly options: MeshOptions;
  readonly underlay: Underlay;
  /** The host's unicast routes. */
  readonly routes: readonly PlannedRoute[];
  readonly unreachable: UnreachablePlan;
  /** See `guardsByNextHop`. */
  readonly byNextHop: boolean;
  readonly defaultGateway: Address | undefined;
  /** Blocked for local pods and for Peers even if they have a route. */
  readonly forHostsOnly: readonly Prefix[];
}

export interface Guard {
  /** The firewall forwards packets to these only through the mesh. */
  readonly prefixes: readonly Prefix[];
  /** With `byNextHop`, the next hops to the neighbours' pods, which the firewall must allow too. */
  readonly neighbourHops: readonly Address[];
  /** With `rules`, blocks local pods from the prefixes that have no `unreachable` route in the main table. */
  readonly routes: readonly Route[];
  readonly rules: readonly Rule[];
}

/**
 * Plans the restrictions on forwarded packets. Like an `unreachable` route, a restriction exempts more
 * specific destinations: mesh routes, local networks, the API server, this location's nodes and pods, and
 * node endpoints.
 *
 * The firewall identifies the mesh by the output link. Prefixes routed over that link stay restricted,
 * because their routes disappear with the link if a userspace WireGuard process dies. On a follower the link
 * to the leader often carries the default route too, so the link proves nothing. Prefixes without an
 * `unreachable` route therefore also get one in the policy table, which a rule applies to local pods.
 */
export function guardForwarded(input: GuardInput): Guard {
  const { routes, unreachable } = input;
  const guardLinks = { 4: linkToMesh(input.topology, routes, 4), 6: linkToMesh(input.topology, routes, 6) };
  const exempt = exemptPrefixes(input);
  const main = routes.filter(({ table }) => table === MAIN_TABLE);
  const toNeighbours = input.byNextHop ? routesToNeighbours(main, input.topology) : [];
  const hopOf = (route: Route) => matchableHop(route, input.defaultGateway);
  const neighbourHops = toNeighbours.flatMap((route) => hopOf(route) ?? []);
  const outsideGuard = input.byNextHop
    ? toNeighbours.filter((route) => route.link !== "vxlan" && hopOf(route) === undefined)
    : main.filter(({ link, destination }) => link !== guardLinks[destination.family]);
  const prefixes = subtracting([...exempt, ...outsideGuard.map(destinationOf)])([
    ...unreachable.enforcedTwice,
    ...unreachable.guarded,
  ]);
  const withoutExempt = subtracting(
    unreachable.guarded.length === 0 ? [] : [...exempt, ...main.map(destinationOf)],
  );
  const blocked = unreachable.guarded.filter((prefix) => withoutExempt([prefix]).length > 0);
  const routed = textsOf(input.forHostsOnly.length === 0 ? [] : main.map(destinationOf));
  const forHosts = input.forHostsOnly.filter(({ text }) => routed.has(text));
  // Other locations have tunnels of their own to these addresses, so only Peers send to them through this host's.
  const forPeers = (hasTunnels(input.topology) ? forHosts : []).map(
    (to): Rule => ({ priority: RULE_PRIORITY, to, inputLink: "mesh", table: POLICY_TABLE }),
  );
  return {
    prefixes,
    neighbourHops,
    routes: [...withoutExempt(blocked), ...forHosts].map(unreachableForPods),
    rules: [...podRules(input, [...blocked, ...forHosts]), ...forPeers],
  };
}

function routesToNeighbours(routes: readonly PlannedRoute[], { own }: Topology): Route[] {
  const pods = textsOf(own?.members.flatMap(({ podCIDRs }) => podCIDRs) ?? []);
  return routes.filter(({ destination, towards }) => towards === undefined && pods.has(destination.text));
}

/**
 * The next hop by which the firewall can recognise a route. It recognises the VXLAN link by name, and cannot match a
 * next hop of the other family. Allowing the default gateway would let everything pass that has lost its route.
 */
function matchableHop({ destination, link, gateway }: Route, defaultGateway: Address | undefined) {
  const isMatchable = link !== "vxlan" && gateway?.family === destination.family;
  return isMatchable && gateway.text !== defaultGateway?.text ? gateway : undefined;
}

/** Returns a function that subtracts from each prefix the exempt prefixes that equal it or lie inside it. */
function subtracting(exempt: readonly Prefix[]): (prefixes: readonly Prefix[]) => Prefix[] {
  const holes = createPrefixIndex(exempt.map((prefix) => [prefix, prefix] as const));
  const subtract = (prefix: Prefix) =>
    subtractPrefixes(
      prefix,
      holes.within(prefix).map(([hole]) => hole),
    );
  return (prefixes) => mergePrefixes(prefixes.flatMap(subtract));
}

function destinationOf({ destination }: Route): Prefix {
  return destination;
}

function exemptPrefixes({ facts, vicinity, options, underlay }: GuardInput): Prefix[] {
  const { own, isNear, isRemote, nearIPs, endpointAddresses } = vicinity;
  const isRoutedByCni = (node: NodeFacts) =>
    isAddOn(options) ? !isRemote(node) : !options.local && (isNear(node) || node.location === own?.location);
  return [
    ...underlay.local,
    ...(own?.podCIDRs ?? []),
    ...facts.nodes.filter(isRoutedByCni).flatMap(({ podCIDRs }) => podCIDRs),
    ...nearIPs,
    ...facts.nodes.filter(isNear).flatMap(({ allowedLocationIPs }) => allowedLocationIPs),
    ...endpointAddresses.values(),
  ];
}

function unreachableForPods(destination: Prefix): Route {
  return { kind: "unreachable", destination, table: POLICY_TABLE, metric: UNREACHABLE_METRIC };
}

function podRules({ vicinity: { own } }: GuardInput, prefixes: readonly Prefix[]): Rule[] {
  return (own?.podCIDRs ?? []).flatMap((from) => {
    const sameFamily = prefixes.filter(({ family }) => family === from.family);
    return sameFamily.map((to) => ({ priority: RULE_PRIORITY, from, to, table: POLICY_TABLE }));
  });
}
