/**
 * Decides what on a host was left by a Kilo agent. Kilo marks nothing: its routes have the protocol `static`,
 * like an administrator's, and its rules have none. Decision record 0028 explains the criteria.
 */
import {
  type Address,
  addressAt,
  containsAddress,
  hostPrefix,
  type InterfaceAddress,
  isHostPrefix,
  type Prefix,
  textsOf,
} from "../../ip/index.ts";
import { type NodeFacts, nodeFacts } from "../facts/node.ts";
import { peerFacts } from "../facts/peer.ts";
import { MAIN_TABLE, POLICY_TABLE } from "../names.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import type { MeshOptions } from "../options.ts";

/** The kernel's default IPIP link, which Kilo shares with other programs. */
export const KILO_TUNNEL = "tunl0";

const FLANNEL_LINK = "flannel.1";

/** The links over which Kilo encapsulates. Cilium may rename `tunl0` to `cilium_tunl`. */
const TUNNELS: readonly string[] = [KILO_TUNNEL, "cilium_tunl", FLANNEL_LINK];

/** A unicast route with protocol `static`, global scope, the default metric and no attribute but these. */
export interface StaticRoute {
  readonly destination: Prefix;
  readonly table: number;
  readonly link: string;
  readonly gateway?: Address | undefined;
  readonly source?: Address | undefined;
  readonly onlink: boolean;
}

/** A policy rule without a protocol, and with no selector but these. */
export interface UnmarkedRule {
  readonly priority: number;
  readonly from?: Prefix | undefined;
  readonly to?: Prefix | undefined;
  readonly inputLink?: string | undefined;
  readonly table: number;
}

export interface SharedTunnel {
  readonly up: boolean;
  readonly addresses: readonly InterfaceAddress[];
}

/** Everything on a host that Kilo could have made. */
export interface KiloCandidates {
  readonly routes: readonly StaticRoute[];
  readonly rules: readonly UnmarkedRule[];
  /** Undefined if the host has no `tunl0`. */
  readonly tunnel: SharedTunnel | undefined;
  /** The names of all links. */
  readonly links: readonly string[];
}

/** The agent's flags, which are assumed to be those that Kilo had. */
export interface TakeoverOptions {
  readonly hostname: string;
  readonly interface: string;
  readonly mesh: MeshOptions;
}

export interface KiloEvidence {
  /** Whether something besides the candidates, such as its iptables rules, shows that Kilo ran here. */
  readonly hasRun: boolean;
  /** Undefined if the API server cannot be reached. */
  readonly objects:
    | { readonly nodes: readonly NodeObject[]; readonly peers: readonly PeerObject[] }
    | undefined;
  /** The allowed IPs of the WireGuard device. */
  readonly allowedIPs: readonly Prefix[];
  /** The addresses to which the WireGuard device sends. */
  readonly endpoints: readonly Address[];
  /** The destinations that Kilo's NAT chain exempts, apart from Services. */
  readonly natDestinations: readonly Prefix[];
}

export interface KiloState {
  readonly routes: readonly StaticRoute[];
  readonly rules: readonly UnmarkedRule[];
  /** Kilo's routes that overwrote flannel's, which flannel does not repair until it restarts. */
  readonly overFlannel: readonly StaticRoute[];
  /** Routes with the shape of Kilo's, but an unknown destination or gateway. They are left alone. */
  readonly uncertain: readonly StaticRoute[];
  /** Set if Kilo brought up `tunl0`. `address` is the one that it assigned. */
  readonly tunnel: { readonly address: InterfaceAddress | undefined } | undefined;
}

/** Whether the host has a route that only Kilo writes. Needs no cluster objects. */
export function hasKiloRoutes({ routes }: KiloCandidates, options: TakeoverOptions): boolean {
  return routes.some((route) => provesKilo(route, options));
}

/** Whether there is a rule or address that only the cluster's objects can show to be Kilo's. */
export function mayHaveKiloState({ rules, tunnel }: KiloCandidates, options: TakeoverOptions): boolean {
  return rules.some((rule) => hasKiloRuleShape(rule, options)) || (tunnel?.addresses.length ?? 0) > 0;
}

/** Returns undefined if nothing shows that Kilo ran on this host. */
export function findKiloState(
  host: KiloCandidates,
  evidence: KiloEvidence,
  options: TakeoverOptions,
): KiloState | undefined {
  const shaped = host.routes.filter((route) => hasKiloShape(route, options));
  const proofs = shaped.filter((route) => provesKilo(route, options));
  const rules = host.rules.filter((rule) => hasKiloRuleShape(rule, options));
  const known = knownAddresses(proofs, evidence, options);
  const address = host.tunnel?.addresses.find(({ text }) => known.tunnelAddresses.has(text));
  const ownRules = rules.filter(({ from, to }) => {
    const isRouted = proofs.some((route) => isPolicyRoute(route) && route.destination.text === to?.text);
    return isRouted || [from, to].every((prefix) => !prefix || known.destinations.has(prefix.text));
  });
  const hasRun = evidence.hasRun || proofs.length > 0 || ownRules.length > 0 || address !== undefined;
  if (!hasRun) return undefined;

  const withVerdict = (verdict: Verdict) =>
    shaped.filter((route) => judge(route, known, options) === verdict);
  const routes = withVerdict("kilo");
  const isOverFlannel = ({ table, destination }: StaticRoute) =>
    host.links.includes(FLANNEL_LINK) && table === MAIN_TABLE && known.flannelRoutes.has(destination.text);
  const { encapsulate, compatibility } = options.mesh;
  const usedTunnel =
    address !== undefined ||
    routes.some(({ link }) => link === KILO_TUNNEL) ||
    (encapsulate !== "never" && compatibility !== "flannel");
  return {
    routes: routes.filter((route) => !isOverFlannel(route)),
    rules: ownRules,
    overFlannel: routes.filter(isOverFlannel),
    uncertain: withVerdict("uncertain"),
    tunnel: usedTunnel && host.tunnel !== undefined ? { address } : undefined,
  };
}

/** The route that flannel's VXLAN backend installs for a node's pod CIDR. */
export function flannelRoute({ destination }: StaticRoute): StaticRoute {
  return { destination, table: MAIN_TABLE, link: FLANNEL_LINK, gateway: destination.base, onlink: true };
}

/**
 * Whether `tunl0` may be set down. While it is up, it unwraps IPIP packets from anyone to any address of the
 * host. Setting it down would remove the routes through it, so it stays up if anything else uses it.
 */
export function isTunnelUnused(
  addresses: readonly InterfaceAddress[],
  kiloAddress: InterfaceAddress | undefined,
  routes: number,
): boolean {
  return routes === 0 && addresses.every(({ text }) => text === kiloAddress?.text);
}

function hasKiloShape(route: StaticRoute, options: TakeoverOptions): boolean {
  const { destination, link, gateway, source, onlink } = route;
  // The host's own default route is often static and onlink, and removing it would cut the host off.
  if (destination.length === 0 || onlink !== (gateway !== undefined)) return false;
  if (isPolicyRoute(route)) return onlink && isHostPrefix(destination) && TUNNELS.includes(link);
  if (route.table !== MAIN_TABLE) return false;
  if (link === options.interface)
    return gateway === undefined || containsAddress(options.mesh.subnet, gateway);
  if (gateway === undefined || hostPrefix(gateway).text === destination.text) return false;
  return source === undefined || TUNNELS.includes(link);
}

/**
 * Every follower has a route to its leader's tunnel address, and every leader has routes through other
 * leaders' tunnel addresses, or to Peers. `ip route` would give the latter link scope, but only in IPv4.
 */
function provesKilo(route: StaticRoute, options: TakeoverOptions): boolean {
  if (!hasKiloShape(route, options)) return false;
  if (route.link === options.interface) return route.onlink || route.destination.family === 4;
  return isPolicyRoute(route) || isTunnelAddress(route.destination, options);
}

/** Kilo's rules lead to one internal IP, from either the local pods or the WireGuard link. */
function hasKiloRuleShape({ table, from, to, inputLink }: UnmarkedRule, options: TakeoverOptions): boolean {
  if (table !== POLICY_TABLE || to === undefined || !isHostPrefix(to)) return false;
  return from === undefined ? inputLink === options.interface : inputLink === undefined;
}

type Verdict = "kilo" | "uncertain" | "foreign";

function judge(route: StaticRoute, known: KnownAddresses, options: TakeoverOptions): Verdict {
  const { destination, link, gateway } = route;
  if (isPolicyRoute(route)) return "kilo";
  const isRouted = known.destinations.has(destination.text) || isTunnelAddress(destination, options);
  if (link === options.interface) return isRouted ? "kilo" : "uncertain";
  if (known.unrouted?.has(destination.text)) return "foreign";
  const via = gateway === undefined ? "" : hostPrefix(gateway).text;
  // A leader leaves endpoints to the underlay, so such a route may be what carries the tunnel.
  if (known.endpoints.has(destination.text) && !known.leaders.has(via)) return "foreign";
  const isThroughNode = known.gateways.has(via);
  if (!isRouted || !isThroughNode) return isRouted || isThroughNode ? "uncertain" : "foreign";
  // Without the Nodes, a remote pod CIDR looks like a local one, which someone else routes in this mode.
  const mayBeLocal = known.unrouted === undefined && !options.mesh.local && !isHostPrefix(destination);
  return mayBeLocal && link !== FLANNEL_LINK ? "uncertain" : "kilo";
}

/** Each set holds the texts of prefixes. */
interface KnownAddresses {
  readonly destinations: ReadonlySet<string>;
  readonly gateways: ReadonlySet<string>;
  /** The gateways of the routes to tunnel addresses, which only a follower has. */
  readonly leaders: ReadonlySet<string>;
  readonly endpoints: ReadonlySet<string>;
  /** Destinations in this location that Kilo knows but does not route. Undefined without the Nodes. */
  readonly unrouted: ReadonlySet<string> | undefined;
  readonly flannelRoutes: ReadonlySet<string>;
  /** What Kilo may have assigned to `tunl0`. */
  readonly tunnelAddresses: ReadonlySet<string>;
}

function knownAddresses(
  proofs: readonly StaticRoute[],
  { objects, allowedIPs, endpoints, natDestinations }: KiloEvidence,
  options: TakeoverOptions,
): KnownAddresses {
  const { hostname, mesh } = options;
  const context = { mode: "kilo", topologyLabel: mesh.topologyLabel } as const;
  const nodes = (objects?.nodes ?? []).map((node) => nodeFacts(node, context).facts);
  const own = nodes.find(({ name }) => name === hostname);
  const isNear = (node: NodeFacts) =>
    node === own || (mesh.granularity !== "full" && node.location === own?.location && node.hosts.length > 0);
  const podCIDRs = nodes.flatMap((node) => node.podCIDRs);
  const ownPodCIDRs = own?.podCIDRs ?? natDestinations.filter((prefix) => !isHostPrefix(prefix));
  const gateways = [
    ...nodes.map((node) => node.cniCompatibilityIP),
    // Under flannel the gateway is the network address of a pod CIDR. An internal IP is its own base.
    ...[...podCIDRs, ...nodes.flatMap((node) => node.hosts), ...natDestinations].map(({ base }) => base),
    ...proofs.map(({ gateway }) => gateway),
  ];
  const unrouted = nodes
    .filter(isNear)
    .flatMap((node) => [
      ...node.hosts,
      ...node.allowedLocationIPs,
      ...(mesh.local && node !== own ? [] : node.podCIDRs),
    ]);
  // Kilo routes nothing to a node that has no agent, such as one that runs Windows.
  const meshed = nodes.filter((node) => node.lastSeen > 0 || node === own);
  const toLeader = proofs.filter(({ destination }) => isTunnelAddress(destination, options));
  const announced = nodes.flatMap((node) => node.endpoints);
  return {
    destinations: textsOf([
      ...meshed.flatMap((node) => [...node.podCIDRs, ...node.hosts, ...node.allowedLocationIPs]),
      ...(objects?.peers ?? []).flatMap((peer) => peerFacts(peer).facts.allowedIPs),
      ...allowedIPs,
      ...natDestinations,
    ]),
    gateways: hostTexts(gateways),
    leaders: hostTexts(toLeader.map(({ gateway }) => gateway)),
    endpoints: hostTexts([
      ...endpoints,
      ...announced.map((each) => ("address" in each ? each.address : undefined)),
    ]),
    unrouted: own && textsOf(unrouted),
    flannelRoutes: textsOf(
      mesh.compatibility === "flannel" ? podCIDRs.filter(({ family }) => family === 4) : [],
    ),
    // With `--local=false` Kilo assigns none, and Calico may assign the same one.
    tunnelAddresses: hostTexts(mesh.local ? ownPodCIDRs.map((prefix) => addressAt(prefix, 1)) : []),
  };
}

function hostTexts(addresses: readonly (Address | undefined)[]): Set<string> {
  return textsOf(addresses.flatMap((address) => (address === undefined ? [] : hostPrefix(address))));
}

function isPolicyRoute({ table }: StaticRoute): boolean {
  return table === POLICY_TABLE;
}

function isTunnelAddress(prefix: Prefix, { mesh }: TakeoverOptions): boolean {
  return isHostPrefix(prefix) && containsAddress(mesh.subnet, prefix.base);
}
