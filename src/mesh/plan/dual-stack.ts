/**
 * Plans what a host needs besides routes to carry pods of both address families: the VXLAN link, a link-local
 * next hop, source addresses and IPv6 forwarding. None of them is essential to the other family, so one that
 * the kernel refuses is reported as a problem and the plan does without it.
 */

import {
  type Address,
  addressAt,
  containsPrefix,
  FAMILIES,
  type Family,
  type Prefix,
  parsePrefix,
} from "../../ip/index.ts";
import { meshMode } from "../facts/mode.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { HostAddress, HostState, Route, VxlanLink } from "../host-state.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import { MAIN_TABLE } from "../names.ts";
import type { OwnHost, PlanInput } from "../options.ts";
import { internalIPOf, isAddOn, overlayOf } from "../overlay/index.ts";
import { DUAL_STACK_LEVEL, type NextHops, needsEncapsulation, primaryIP } from "../overlay/next-hops.ts";
import { hostProblem, nodeProblem, type Problem, type ProblemReason } from "../problems.ts";
import { hasTunnels, ownGateway, type Topology } from "../topology/topology.ts";
import { peerRouteProblems } from "./peer-routes.ts";
import { fallbackSources, type SourceContext, sourceOn } from "./sources.ts";

/** The IP, UDP (8) and VXLAN (8) headers, by outer family. VXLAN-GPE has no Ethernet header. */
const VXLAN_OVERHEAD = { 4: 36, 6: 56 } as const;

/** Linux disables IPv6 on a link with a smaller MTU (RFC 8200, section 5). */
const MIN_IPV6_MTU = 1280;

/** RFC 4193. */
const UNIQUE_LOCAL = [parsePrefix("fd00::/8") ?? []].flat();

export interface DualStackInput extends SourceContext {
  readonly input: PlanInput;
  readonly nextHops: NextHops;
}

export interface DualStackPlan {
  /** Has only the fields that this host needs. */
  readonly state: Pick<HostState, "vxlan" | "addresses">;
  /** The given routes with their source addresses, without those that the kernel would refuse. */
  readonly routes: readonly Route[];
  /** The destinations of the routes among them that only let packets reach kube-proxy. They are not the mesh's. */
  readonly serviceRanges: readonly Prefix[];
  readonly forwardsIPv6: boolean;
  readonly problems: readonly Problem[];
}

export function planDualStack(context: DualStackInput, meshRoutes: readonly Route[]): DualStackPlan {
  const { input, topology, nextHops } = context;
  const toServices = serviceRoutes(context);
  const routes = [...meshRoutes, ...toServices];
  const { unavailable = {} } = input.own;
  const sources = { 4: fallbackSources(context, 4), 6: fallbackSources(context, 6) };
  const sourced = routes.map((route): Route => {
    const source = sourceOn(route.link, sources[route.destination.family]);
    return route.source !== undefined || source === undefined ? route : { ...route, source };
  });
  // Neighbours probe the gateway. For IPv4 on an IPv4 network, they have the IPIP link's address instead.
  const isProbed = ({ family }: Address) =>
    nextHops.nodes.length > 1 && (family === 6 || primaryIP(topology.ownNode)?.family === 6);
  // A standby needs the source of a leader's routes before it takes over.
  const isSource = (gateway: Address) =>
    (ownGateway(topology) !== undefined && sources[gateway.family].mesh === gateway) ||
    sourced.some(({ source }) => source === gateway);
  const gateways = FAMILIES.flatMap((family) => sources[family].gateway ?? []).filter(
    (gateway) => isProbed(gateway) || isSource(gateway),
  );
  const linkLocal = nextHops.linkLocal();
  const addresses: HostAddress[] = [
    ...(linkLocal ? [{ link: "private", address: linkLocal } as const] : []),
    ...gateways.map((address) => ({ link: "loopback", address }) as const),
    ...vxlanAddresses(context),
  ];
  // An address is refused where IPv6 is disabled, and so are the routes.
  const isRefused = ({ destination: { family }, link, source }: Route) =>
    family === 6 &&
    ((link === "mesh" && input.own.mtu < MIN_IPV6_MTU) ||
      (link === "private" && unavailable.private !== undefined) ||
      (source === sources[6].gateway && unavailable.loopback !== undefined));
  // Even with IPv4 pods only, a leader forwards the traffic of its followers' IPv6 internal IPs.
  const leadsIPv6 =
    nextHops.podFamilies.has(6) ||
    nextHops.nodes.some((node) => node.name !== topology.hostname && primaryIP(node)?.family === 6);
  return {
    state: {
      ...(nextHops.wantsVxlan && { vxlan: vxlanLink(topology.ownNode, input.own) }),
      ...(addresses.length > 0 && { addresses }),
    },
    routes: sourced.filter((route) => !isRefused(route)),
    serviceRanges: toServices.map(({ destination }) => destination),
    forwardsIPv6: hasPods(topology.ownNode, 6) || (hasTunnels(topology) && leadsIPv6),
    problems: [
      ...unroutedNodes(topology),
      ...hostProblems(context, routes),
      ...withoutSource(topology, sourced),
      ...peersWithoutRoute(topology, sourced.filter(isRefused)),
    ],
  };
}

/**
 * With `--vxlan`, the link gets the pods' IPv4 gateway, for probes. It also needs some address while the two ends
 * of a path change their routes, because without one Linux applies even the loose rp_filter strictly.
 */
function vxlanAddresses({ topology: { ownNode }, nextHops }: DualStackInput): HostAddress[] {
  const { forAll, answersProbes } = ownNode?.vxlan ?? {};
  const pods = ownNode?.podCIDRs.find(({ family }) => family === 4);
  const address = nextHops.wantsVxlan && forAll && answersProbes && pods && addressAt(pods, 1);
  return address ? [{ link: "vxlan", address }] : [];
}

/**
 * kube-proxy translates a ClusterIP only after the kernel has found some route for the host's packet. Hosts on an
 * IPv4 network have none for IPv6. Unless the Service range is known, it is taken to be a unique local one.
 */
function serviceRoutes({ input: { own }, topology, options }: DualStackInput): Route[] {
  const foreign = own.foreign?.routes;
  if (foreign === undefined || !hasPods(topology.ownNode, 6)) return [];
  const link = hasTunnels(topology) ? "mesh" : "private";
  const known = options.serviceCIDRs.filter(({ family }) => family === 6);
  return (known.length > 0 ? known : UNIQUE_LOCAL)
    .filter((range) => !foreign.some(({ destination }) => containsPrefix(destination, range)))
    .map((destination) => ({ kind: "unicast", destination, link, table: MAIN_TABLE, metric: 0 }));
}

function peersWithoutRoute(topology: Topology, refused: readonly Route[]): Problem[] {
  if (refused.length === 0) return [];
  const problemOf = peerRouteProblems(topology);
  return refused.flatMap(({ destination, table }) => {
    const message = `no route for ${destination.text}: this host cannot route IPv6`;
    return (table === MAIN_TABLE && problemOf(destination, message)) || [];
  });
}

function vxlanLink(node: NodeFacts | undefined, { mtu, location }: OwnHost): VxlanLink {
  const fits = (location?.mtu ?? Number.POSITIVE_INFINITY) - VXLAN_OVERHEAD[primaryIP(node)?.family ?? 6];
  // At the minimum, the outer packets are fragmented.
  return { up: true, mtu: Math.max(MIN_IPV6_MTU, Math.min(mtu, fits)) };
}

/**
 * Older agents route inside a location only the family of their internal IP. They are reported beside a newer
 * agent, or if even a newer one would find no next hop.
 */
function unroutedNodes({ segments, mode }: Topology): Problem[] {
  if (!rulesFor(mode).routesBothFamilies) return [];
  const nodes = segments.flatMap(({ members }) => members);
  const older = segments.filter(({ members }) => members.some(({ level }) => level < DUAL_STACK_LEVEL));
  if (older.length === 0) return [];
  const isUpgrading = nodes.some(({ level }) => level >= DUAL_STACK_LEVEL);
  const sizes = new Map<string, number>();
  for (const { neighbourhood, members } of segments)
    sizes.set(neighbourhood, (sizes.get(neighbourhood) ?? 0) + members.length);
  return older
    .flatMap(({ neighbourhood, members }) => (sizes.get(neighbourhood) === 1 ? [] : members))
    .flatMap((node) => {
      const pods = node.podCIDRs.find(({ family }) => family !== primaryIP(node)?.family);
      const isReported = node.level < DUAL_STACK_LEVEL && (isUpgrading || node.otherIP === undefined);
      if (pods === undefined || !isReported) return [];
      const message = `pod CIDR ${pods.text} is not routed inside the location, because this node's agent has no IPv${pods.family} next hops; upgrade it`;
      return [nodeProblem(node.name, "pod-cidr-unrouted", message)];
    });
}

function hostProblems(context: DualStackInput, routes: readonly Route[]): Problem[] {
  const { hostname, own } = context.input;
  const problem = (reason: ProblemReason) => (message: string) => hostProblem(hostname, reason, message);
  const { vxlan: refusal, ...others } = own.unavailable ?? {};
  const isForAll = context.topology.ownNode?.vxlan.forAll !== undefined;
  const unavailable = Object.values(isForAll ? others : (own.unavailable ?? {}));
  const withoutVxlan = isForAll ? [refusal ?? [], vxlanBesideKilo(context)].flat() : [];
  if (
    own.mtu < MIN_IPV6_MTU &&
    routes.some(({ link, destination }) => link === "mesh" && destination.family === 6)
  )
    unavailable.push(`the mesh carries no IPv6, because its MTU is below ${MIN_IPV6_MTU}; raise --mtu`);
  return [
    ...unavailable.map(problem("ipv6-unavailable")),
    ...withoutVxlan.map(problem("vxlan-unavailable")),
    ...[...besideKilo(context), ...besideCni(context), ...withoutCommonFamily(context)].map(
      problem("pod-cidr-unrouted"),
    ),
  ];
}

/**
 * Outside the subnet's family, the mesh link has no address of its own. Without pods or a routed internal IP of
 * that family, the host would send from an address that other locations drop. Names only the first such node.
 */
function withoutSource({ hostname, subnet, segments }: Topology, routes: readonly Route[]): Problem[] {
  const unsourced = new Set(
    routes.flatMap(({ link, source, destination }) =>
      link === "mesh" && source === undefined && destination.family !== subnet.family ? destination.text : [],
    ),
  );
  if (unsourced.size === 0) return [];
  const other = segments
    .flatMap(({ members }) => members)
    .find(({ hosts }) => hosts.some(({ text }) => unsourced.has(text)));
  if (other === undefined) return [];
  const family = subnet.family === 4 ? "IPv6" : "IPv4";
  const message = `cannot reach ${family} internal IPs such as that of Node ${other.name}, because this host has no ${family} address that the mesh routes`;
  return [hostProblem(hostname, "source-address-missing", message)];
}

function vxlanBesideKilo({ input, topology, nextHops }: DualStackInput): string[] {
  if (rulesFor(topology.mode).routesBothFamilies || nextHops.nodes.length < 2) return [];
  const [name] = input.nodes
    .flatMap((node) => (meshMode([node]) === "kilo" ? node.metadata.name : []))
    .sort();
  return [`VXLAN is not used, because Node ${name} has a Kilo agent or its annotations`];
}

function besideKilo({ input, topology: { ownNode, mode }, nextHops }: DualStackInput): string[] {
  const [used] = ownNode?.podCIDRs ?? [];
  if (used === undefined || rulesFor(mode).routesBothFamilies) return [];
  const { spec } = input.nodes.find(({ metadata }) => metadata.name === input.hostname) ?? {};
  const messages = [];
  const unused = parsePrefix(spec?.podCIDRs?.[1] ?? "");
  if (unused !== undefined)
    messages.push(
      `pod CIDR ${unused.text} is not used while Kilo agents are in the mesh; finish the migration`,
    );
  if (nextHops.nodes.length > 1 && used.family !== primaryIP(ownNode)?.family)
    messages.push(
      `pod CIDR ${used.text} is not routed inside the location, because Kilo agents need an IPv${used.family} internal IP; finish the migration`,
    );
  return messages;
}

function besideCni({ topology: { own, ownNode, leader }, options }: DualStackInput): string[] {
  if (leader || own === undefined || ownNode === undefined || !isAddOn(options)) return [];
  if (!hasPods(ownNode, 6) || !needsEncapsulation(ownNode, own.leader, options)) return [];
  return [
    `IPv6 packets go to the leader outside ${overlayOf(options).cni}'s overlay, and are lost unless the network carries pod addresses; if so, use --mesh-granularity=full`,
  ];
}

/** Names only the first such neighbour, which bounds the problems of a large location. */
function withoutCommonFamily({ topology: { ownNode }, nextHops, options }: DualStackInput): string[] {
  if (ownNode === undefined || isAddOn(options) || options.encapsulate === "never") return [];
  const isCurrent = ({ level }: NodeFacts) => level >= DUAL_STACK_LEVEL;
  const sharesFamily = (node: NodeFacts) =>
    FAMILIES.some((family) => internalIPOf(node, family) && internalIPOf(ownNode, family));
  const other = nextHops.nodes.find((node) => node !== ownNode && isCurrent(node) && !sharesFamily(node));
  if (other === undefined) return [];
  return [
    `packets to Node ${other.name} cannot be encapsulated, because the two internal IPs are of different families; set force-internal-ip or --internal-cidr`,
  ];
}

function hasPods(node: NodeFacts | undefined, family: Family): boolean {
  return node?.podCIDRs.some((pods) => pods.family === family) ?? false;
}
