/** Plans one host: its desired state, the annotations to publish, and the problems to report. */
import {
  type Address,
  containsAddress,
  type InterfaceAddress,
  interfaceAddress,
  textsOf,
} from "../../ip/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import { planAccess } from "../access/plan.ts";
import { FAILOVER_LEVEL } from "../facts/agent-info.ts";
import type { Granularity } from "../facts/annotations.ts";
import type { DiscoveredEndpoint } from "../facts/discovered-endpoints.ts";
import { type MeshFacts, readMesh } from "../facts/mesh.ts";
import { lacksRelays, type NodeFacts } from "../facts/node.ts";
import type { CniState, HostState, MeshLink, Route } from "../host-state.ts";
import type { Mode } from "../kilo-compatibility.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import type { MeshOptions, OwnHost, PlanInput } from "../options.ts";
import { isAddOn } from "../overlay/index.ts";
import { NextHops } from "../overlay/next-hops.ts";
import { type GatewayRoutes, planGatewayRoutes } from "../paths/gateway-routes.ts";
import { type Problem, sortProblems } from "../problems.ts";
import { finish, type Steps } from "../steps.ts";
import { tunnelAddressProblems } from "../topology/numbering.ts";
import { candidateRouting } from "../topology/routes.ts";
import {
  buildTopology,
  hasTunnels,
  ownGateway,
  remoteSegments,
  type Topology,
} from "../topology/topology.ts";
import { planAddresses } from "./address-table.ts";
import { planBarrier } from "./barrier.ts";
import { withBypasses } from "./bypass-rules.ts";
import { routeCiliumTunnels } from "./cilium-routes.ts";
import { type DeviceOptions, inboundOnlyPeers, planDevice } from "./device.ts";
import {
  endpointsInPods,
  type NestedPrefix,
  nameProblems,
  nestedPrefixes,
  ownHostProblems,
  peerOverlaps,
  sharedEndpoints,
  subnetOverlaps,
  topologyProblems,
  type UnresolvedName,
  unresolvedNames,
} from "./diagnostics.ts";
import { planDualStack } from "./dual-stack.ts";
import { type Blocked, blockPods, planUnreachable } from "./fail-closed.ts";
import { planFirewall } from "./firewall.ts";
import { overridingRoutes } from "./foreign-routing.ts";
import { type ForwardedPacket, forwardedPackets } from "./forwarded.ts";
import { meshAddresses, probeAddressProblems, probeRouting } from "./gateway.ts";
import { withoutInternalEndpoints } from "./internal-endpoints.ts";
import { withoutClones } from "./keys.ts";
import { LocalNetworks } from "./local-networks.ts";
import { fitRoutes, linkMtu, podBridgeMtu } from "./mtu.ts";
import { endpointsToPublish } from "./nat.ts";
import { withoutShadowingPrefixes } from "./nesting.ts";
import { cniRoutesNeighbours, outrankCniRoutes, planOverlay } from "./overlay.ts";
import { type Claim, nodeClaims, type Ownership, resolveOwners } from "./ownership.ts";
import { hasRelayedTunnels, relayRoutes, underlayOf } from "./relays.ts";
import { hostRouting, uniqueRules } from "./routes.ts";
import { servedPrefixes, withoutServedPrefixes } from "./served-prefixes.ts";
import { endpointAsLeader, reachedDirectly, type SourceContext } from "./sources.ts";
import { splitUnreachable } from "./split-ranges.ts";
import {
  detouredAddresses,
  type ExtendedMesh,
  type StaleNode,
  staleMarks,
  withoutPodRules,
  withReplacedLeaders,
  withStaleNodes,
} from "./stale-nodes.ts";
import { Underlay } from "./underlay.ts";
import { underlayRouting } from "./underlay-routes.ts";
import { vicinityOf } from "./vicinity.ts";
import { planVxlanTrial, type VxlanTrial } from "./vxlan-trial.ts";

export interface Plan {
  readonly state: HostState;
  readonly mode: Mode;
  /** The live nodes. `state` also has a way back for the stale ones. */
  readonly topology: Topology;
  readonly staleNodes: readonly StaleNode[];
  /** Whether this host leads its segment. */
  readonly leader: boolean;
  /** Undefined unless this host's segment has standbys. */
  readonly gatewayRoutes?: GatewayRoutes | undefined;
  /** Peers that have no reachable endpoint, so they must initiate the handshake. */
  readonly inboundOnlyPeers: ReadonlySet<PublicKey>;
  readonly forwarded: readonly ForwardedPacket[];
  /** Whether this host has to forward IPv6 packets, for pods, for its followers' internal IPs or as a relay. */
  readonly forwardsIPv6: boolean;
  readonly vxlanTrial?: VxlanTrial | undefined;
  readonly blocked: Blocked;
  /** Whether this host is in the mesh. If not, `problems` gives the reason and `state` only fails closed. */
  readonly ready: boolean;
  /** See `OverlayPlan`. The agent is not ready while it waits. */
  readonly waitingFor?: string | undefined;
  /** Sorted. All hosts report the same problems, apart from those about the host itself. */
  readonly problems: readonly Problem[];
  readonly unresolved: readonly UnresolvedName[];
  /** Computed on each access. Only `kg plan` reads it. */
  readonly nested: readonly NestedPrefix[];
  /** The number of ready nodes and Peers. */
  readonly counts: { readonly nodes: number; readonly peers: number };
  readonly published: PublishedByPlan;
}

/** The annotation values that depend on the plan. */
export interface PublishedByPlan {
  /** Defined on the elected node, and on one that is handing the address over to it. */
  readonly wireguardIP?: InterfaceAddress | undefined;
  readonly discoveredEndpoints: readonly DiscoveredEndpoint[];
  readonly granularity: Granularity;
}

/** The result depends only on the input, and not on the order of its objects. */
export function planHost(input: PlanInput): Plan {
  return finish(planHostInSteps(input));
}

/** The input must not change until the last step. */
export function* planHostInSteps(input: PlanInput): Steps<Plan> {
  const resolved = yield* resolveMeshInSteps(input);
  yield;
  const { options, topology: liveTopology, problems } = resolved;
  const extended = yield* withStaleNodes(resolved, input);
  const { topology, ownership, staleNodes, added, followerIPs } = extended;
  yield;
  const facts = withoutShadowingPrefixes(resolved.facts, ownership.claims, { topology, options });
  const ownAddresses = [
    ...(topology.ownNode?.internalIPs ?? []).map(({ address }) => address),
    ...(input.own.addresses ?? []),
    ...meshAddresses(topology, topology.own?.leader).map(({ address }) => address),
  ];
  const nextHops = new NextHops(topology, options, input.own);
  const sourcesIf = (segmentEndpoint: Address | undefined): SourceContext => ({
    topology,
    options,
    assigned: input.own.addresses,
    reachedDirectly: reachedDirectly(topology, options, ownership, segmentEndpoint),
  });
  const asLeader = sourcesIf(endpointAsLeader(topology));
  const asFollower = sourcesIf(undefined);
  const vicinity = vicinityOf(facts, topology);
  const blocksNeighbours = cniRoutesNeighbours(input);
  const underlay = new Underlay(topology, input.own, detouredAddresses(extended, input), {
    node: vicinity.own,
    served: servedPrefixes(topology, ownership, options, blocksNeighbours),
  });
  yield;
  const candidates = withoutInternalEndpoints(
    withoutPodRules(candidateRouting(topology, ownership.heldBy, options, nextHops), followerIPs),
    topology,
    input.own,
  );
  yield;
  const localNetworks = new LocalNetworks(topology, ownership, input.own);
  const filtered = yield* hostRouting(localNetworks.protect(candidates), {
    ownership,
    ownAddresses,
    nearAddresses: nextHops.nodes.flatMap(({ internalIPs }) => internalIPs).map(({ address }) => address),
    ownPods: topology.ownNode?.podCIDRs ?? [],
    // This decides only the sources on the mesh link. To the Peers that it serves, a standby is a leader.
    ...asLeader,
    tunnelEndpoints: tunnelEndpoints(topology),
    blockable: () => [
      options.subnet,
      ...facts.nodes.flatMap(({ podCIDRs }) => podCIDRs),
      ...facts.peers.flatMap(({ allowedIPs }) => allowedIPs),
    ],
    underlay,
  });
  yield;
  const dualStack = planDualStack(
    { ...(topology.leader ? asLeader : asFollower), input, nextHops },
    filtered.routes,
  );
  const routing = { ...filtered, routes: dualStack.routes };

  const { refused } = routing;
  yield;
  const unreachable = planUnreachable({
    facts,
    vicinity,
    topology: liveTopology,
    options,
    underlay,
    claims: ownership.claims,
    routedClaims: routing.claims,
    routes: routing.routes,
    refused,
    blocked: input.blocked,
    now: input.now,
    blocksNeighbours,
  });
  yield;
  // A split range has no fallback as a whole. On a leader without standbys, only the barrier protects its parts.
  const parts = topology.leader && !ownGateway(topology) ? [] : routing.parts;
  const fallbacks = splitUnreachable(unreachable.routes, facts, underlay, parts);
  const { needed } = unreachable;
  const host = { ...routing, facts, vicinity, topology, liveTopology, options, underlay, own: input.own };
  yield;
  const addresses = yield* planAddresses({ ...host, fallbacks, needed });
  yield;
  const guard = blockPods(host, addresses, needed, followerIPs);
  const barrier = yield* planBarrier({ ...host, addresses, nextHops });
  yield;
  const sized = { ...input, own: { ...input.own, mtu: linkMtu(facts, vicinity, input) } };
  const overlayInput = { input: sized, facts, topology, vicinity, options };
  const overlay = planOverlay(overlayInput);
  const { tunnel, waitingFor } = overlay;
  const cilium = routeCiliumTunnels(overlayInput, ownership.claims, routing.routes);
  // The firewall is planned as if these routes existed, so that their traffic cannot take the default route.
  const isLost = lostPeerRoutes(nextHops, ownership, input.own);
  const usable = [...routing.routes, ...cilium.routes].filter(
    (route) => (!waitingFor || route.link !== "tunnel") && !isLost(route),
  );
  const unresolved = unresolvedNames(liveTopology, input.resolve);
  yield;
  const mesh = meshLink(extended, sized, cilium.allowedIPs);
  yield;
  const fitted = fitRoutes([...usable, ...relayRoutes(topology.relays)], mesh, input, topology);
  yield;
  const probe = probeRouting(topology);
  const vxlan = planVxlanTrial(liveTopology, new NextHops(liveTopology, options, input.own), input.own);
  const planned = outrankCniRoutes([...fitted.routes, ...fallbacks, ...guard.routes], overlayInput);
  yield;
  const outer = yield* underlayRouting(
    topology,
    input.own,
    ownership.claims,
    planned,
    mesh?.device.listenPort,
  );
  yield;
  const { routes, gatewayRoutes } = planGatewayRoutes(
    [...planned, ...probe.routes, ...vxlan.routes, ...outer.routes, ...staleMarks(extended)],
    { nextHops, asLeader, asFollower },
  );
  yield;
  const rules = [
    ...routing.rules,
    ...cilium.rules,
    ...guard.rules,
    ...probe.rules,
    ...vxlan.rules,
    ...outer.rules,
  ];
  // Other programs' rules and routes may take precedence over the route to Services.
  const { serviceRanges } = dualStack;
  const binding =
    serviceRanges.length === 0
      ? routes
      : routes.filter(({ destination }) => !serviceRanges.includes(destination));
  const policy = yield* withBypasses({
    own: input.own,
    nodes: facts.nodes,
    topology,
    routes: binding,
    rules,
  });
  yield;
  const link = mesh && withoutServedPrefixes(mesh, topology, ownership);
  const access = planAccess({
    accepts: input.accepts,
    options,
    claims: ownership.claims,
    device: link?.device,
    own: topology.own,
    local: underlay.local,
  });
  const state: HostState = {
    mesh: link,
    tunnel,
    ...dualStack.state,
    routes,
    rules: uniqueRules(policy.rules),
    firewall: yield* planFirewall({
      ...host,
      barrier,
      access,
      tunnel,
      vxlan: dualStack.state.vxlan,
      cni: overlay.cni,
      probesFromPort: hasRelayedTunnels(topology) ? mesh?.device.listenPort : undefined,
    }),
    cni: cniState(facts, sized),
  };
  yield;
  const forwarded = forwardedPackets(liveTopology, routing.routes);
  yield;
  const discoveredEndpoints = endpointsToPublish(liveTopology, input);
  const inboundOnly = inboundOnlyPeers(liveTopology, input.own);
  yield;
  const plan = {
    state,
    mode: facts.mode,
    topology: liveTopology,
    staleNodes,
    leader: topology.leader,
    ...(gatewayRoutes && { gatewayRoutes }),
    inboundOnlyPeers: inboundOnly,
    forwarded,
    forwardsIPv6: dualStack.forwardsIPv6 || topology.relays?.ownBlock?.family === 6,
    ...(vxlan.trial && { vxlanTrial: vxlan.trial }),
    blocked: unreachable.blocked,
    ready: topology.own !== undefined,
    waitingFor,
    problems: sortProblems([
      ...problems,
      // `node-stale` says all that matters about these nodes.
      ...[...routing.problems, ...dualStack.problems, ...cilium.problems].filter(
        ({ object }) => object.kind !== "Node" || !added.has(object.name),
      ),
      ...localNetworks.problems(routing.claims, routing.routes),
      ...unreachable.problems,
      ...policy.problems,
      ...access.problems,
      ...overridingRoutes(topology, binding, input.own.foreign),
      ...overlay.problems,
      ...fitted.problems,
      ...nameProblems(unresolved),
      ...(input.own.problems ?? []),
      ...ownHostProblems(facts, topology, input),
    ]),
    unresolved,
    counts: { nodes: facts.readyNodes.length, peers: facts.readyPeers.length },
    published: {
      wireguardIP: addressToAnnounce(facts, topology, input),
      discoveredEndpoints,
      granularity: options.granularity,
    },
  };
  return withNested(plan, ownership.claims);
}

/** A function of its own, so that the getter keeps neither the input nor the intermediate results in memory. */
function withNested(plan: Omit<Plan, "nested">, claims: readonly Claim[]): Plan {
  return {
    ...plan,
    get nested() {
      return nestedPrefixes(claims);
    },
  };
}

/** The steps that plans for hosts and for external Peers share: facts, topology and ownership. */
export function resolveMesh(input: PlanInput) {
  return finish(resolveMeshInSteps(input));
}

function* resolveMeshInSteps(input: PlanInput) {
  const read = yield* readMesh(input);
  yield;
  const facts = withoutClones(read, input);
  yield;
  const { hostname, now, own, resolve } = input;
  const options = effectiveOptions(input.options, facts.mode);
  const topology = yield* buildTopology({
    hostname,
    now,
    resolve,
    mode: facts.mode,
    hasFailover: facts.level >= FAILOVER_LEVEL,
    claims: input.claims,
    granularity: options.granularity,
    subnet: options.subnet,
    nodes: facts.readyNodes,
    absent: absentNodes(facts),
    relaying:
      lacksRelays(facts.nodes).length === 0
        ? { staleNodes: facts.staleNodes, port: options.port, underlay: underlayOf(own) }
        : undefined,
    peers: facts.readyPeers,
    learned: own.learned,
    ownKey: own.publicKey,
    connected: own.connected,
    family: own.family,
    addresses: own.addresses,
    endpointProgress: own.endpointProgress,
    prefersPrivate: own.prefersPrivate,
  });
  const claimed = nodeClaims(topology);
  yield;
  const ownership = yield* resolveOwners(topology, claimed, options);
  yield;
  const problems = [
    ...facts.problems,
    ...topologyProblems(topology),
    ...tunnelAddressProblems(topology),
    ...probeAddressProblems(topology),
    ...ownership.problems,
    ...sharedEndpoints(topology),
    ...endpointsInPods(topology, ownership.claims),
    ...peerOverlaps(ownership.claims, options.subnet),
    ...subnetOverlaps(claimed, ownership, options),
  ];
  return { facts, options, topology, ownership, problems };
}

/**
 * The elected node announces the tunnel address, whichever gateway leads. Its predecessor keeps announcing it
 * until it does, or while the predecessor is itself excluded from the mesh. If no node announced the address,
 * other agents would renumber the segment and disturb its tunnels.
 */
function addressToAnnounce(
  { nodes }: MeshFacts,
  { own }: Topology,
  { hostname, options: { subnet } }: PlanInput,
): InterfaceAddress | undefined {
  if (own?.elected.name === hostname) return interfaceAddress(own.tunnelAddress, subnet.length);
  const announced = nodes.find(({ name }) => name === hostname)?.tunnelAddress;
  if (announced === undefined || !containsAddress(subnet, announced)) return undefined;
  const isStillNeeded =
    own === undefined ||
    (own.tunnelAddress.text === announced.text && own.elected.tunnelAddress?.text !== announced.text);
  return isStillNeeded ? interfaceAddress(announced, subnet.length) : undefined;
}

/**
 * Selects the routes to Peers through a gateway that has lost its state. No failover moves them, so they give way to
 * their fallbacks, which drop the traffic even while the firewall is missing.
 */
function lostPeerRoutes(
  nextHops: NextHops,
  ownership: Ownership,
  { lostGateways = [], apiServer = [] }: OwnHost,
) {
  const lost =
    lostGateways.length === 0 ? [] : nextHops.nodes.filter(({ name }) => lostGateways.includes(name));
  const hops = textsOf(
    lost.flatMap((node) => [...nextHops.possible(node, 4), ...nextHops.possible(node, 6)]),
  );
  return ({ gateway, destination }: Route) =>
    gateway !== undefined &&
    hops.has(gateway.text) &&
    ownership.claimOf(destination)?.kind === "allowed IP" &&
    !apiServer.some((address) => containsAddress(destination, address));
}

/** Maps the endpoint address of each remote leader to that leader. */
function tunnelEndpoints(topology: Topology): ReadonlyMap<string, NodeFacts> {
  return new Map(
    remoteSegments(topology).flatMap(({ endpoint, leader }) =>
      endpoint === undefined ? [] : [[endpoint.address.text, leader] as const],
    ),
  );
}

function absentNodes({ nodes, readyNodes }: MeshFacts): NodeFacts[] {
  const ready = new Set(readyNodes.map(({ name }) => name));
  return nodes.filter(({ name }) => !ready.has(name));
}

function effectiveOptions(options: MeshOptions, mode: Mode): MeshOptions {
  return {
    ...options,
    routeInternalIP: options.routeInternalIP || !rulesFor(mode).allowsUnroutedInternalIPs,
    // The CNI already has routes to the neighbours' pod CIDRs, and ours would conflict with them.
    local: options.local && !isAddOn(options),
  };
}

function meshLink(
  mesh: ExtendedMesh,
  input: PlanInput,
  extraAllowedIPs: DeviceOptions["extraAllowedIPs"],
): MeshLink | undefined {
  const { topology, ownership } = mesh;
  const { own, options } = input;
  if (topology.own === undefined) return undefined;
  const device = planDevice(topology, ownership, { own, port: options.port, extraAllowedIPs });
  return {
    up: hasTunnels(topology),
    mtu: own.mtu,
    addresses: meshAddresses(topology, topology.own.leader),
    device: hasTunnels(topology) ? withReplacedLeaders(device, mesh, input) : device,
  };
}

function cniState({ nodes }: MeshFacts, { hostname, options, own }: PlanInput): CniState | undefined {
  const ranges = nodes.find(({ name }) => name === hostname)?.podCIDRs ?? [];
  if (!options.cni || ranges.length === 0) return undefined;
  const bridgeMtu = podBridgeMtu(own);
  return { ranges, mtu: own.mtu, ...(bridgeMtu !== undefined && { bridgeMtu }) };
}
