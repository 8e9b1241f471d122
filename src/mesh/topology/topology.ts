/**
 * Builds the topology: segments, leaders, tunnel addresses and endpoints. Duplicate keys and prefixes are
 * still present in it, and `resolveOwners` removes them.
 */
import {
  type Address,
  containsAddress,
  type Family,
  hostPrefix,
  type InterfaceAddress,
  interfaceAddress,
  type Prefix,
} from "../../ip/index.ts";
import type { PublicKey, SocketEndpoint } from "../../wireguard/index.ts";
import type { DiscoveredEndpoint, LearnedEndpoint } from "../facts/discovered-endpoints.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import { type Mode, rulesFor } from "../kilo-compatibility.ts";
import { memoizeByIdentity } from "../memoize.ts";
import type { OwnHost } from "../options.ts";
import { mapInSteps, type Steps } from "../steps.ts";
import { findKeyDuplicates } from "./clones.ts";
import {
  endpointChooser,
  type SegmentEndpoints,
  sameEndpoints,
  type TunnelEnd,
} from "./endpoint-candidates.ts";
import { EndpointSelector } from "./endpoints.ts";
import { assignProbeAddresses, type Gateway, type SelectionInput, selectGateways } from "./gateways.ts";
import { assignTunnelAddresses } from "./numbering.ts";
import { compareNames } from "./order.ts";
import { type RelayInput, type Relays, relayLookup, selectRelays } from "./relays.ts";
import { groupBySegment, neighbourhood, type SegmentRules, segmentName } from "./segments.ts";

export interface TopologyInput
  extends SegmentRules,
    SelectionInput,
    Pick<OwnHost, "addresses" | "endpointProgress" | "prefersPrivate"> {
  readonly hostname: string;
  readonly subnet: Prefix;
  readonly now: number;
  readonly nodes: readonly ReadyNode[];
  /** Nodes that are not ready. Their tunnel addresses stay reserved. */
  readonly absent?: readonly NodeFacts[] | undefined;
  /** Undefined unless all agents support relays. */
  readonly relaying?:
    | (Pick<RelayInput, "port" | "underlay"> & { readonly staleNodes: readonly ReadyNode[] })
    | undefined;
  readonly peers: readonly ReadyPeer[];
  readonly learned: readonly LearnedEndpoint[];
  /** See `OwnHost`. */
  readonly family?: Family | undefined;
  /** See `OwnHost`. */
  readonly ownKey?: PublicKey | undefined;
  readonly connected?: readonly Prefix[] | undefined;
}

export interface Segment extends SegmentEndpoints {
  readonly name: string;
  /**
   * Segments of one neighbourhood have no WireGuard tunnel between them. Only `cross` puts several in one.
   */
  readonly neighbourhood: string;
  /** Sorted by name. */
  readonly members: readonly ReadyNode[];
  /** The active gateway. */
  readonly leader: ReadyNode;
  /** See `GatewaySelection`. */
  readonly elected: ReadyNode;
  /** The leader and its standbys, best first. Empty if the segment has no standby. */
  readonly gateways: readonly Gateway[];
  readonly tunnelAddress: Address;
  /** Each member's pod CIDRs and internal IPs, then the tunnel address. This must match Kilo's list. */
  readonly allowedIPs: readonly Prefix[];
  /**
   * The leader has a keepalive, so it is presumed to be behind NAT, and its endpoint is not yet discovered.
   */
  readonly isUndiscovered: boolean;
}

export interface Topology extends SegmentRules {
  readonly hostname: string;
  readonly subnet: Prefix;
  /** Sorted by name. */
  readonly segments: readonly Segment[];
  /** This host's segment. Undefined if the host is excluded from the mesh. */
  readonly own?: Segment | undefined;
  /** This host's node. Undefined if the host is excluded from the mesh. */
  readonly ownNode?: ReadyNode | undefined;
  /** Whether all agents support gateway failover. */
  readonly hasFailover: boolean;
  /** Undefined on a host without tunnels, and in a mesh without relays. */
  readonly relays?: Relays | undefined;
  /** Whether this host leads its segment. */
  readonly leader: boolean;
  /** The address of the WireGuard link, with the subnet's prefix length. Undefined on a follower. */
  readonly wireguardIP?: InterfaceAddress | undefined;
  /** The endpoints that other nodes have discovered. */
  readonly publishedEndpoints: ReadonlyMap<PublicKey, SocketEndpoint>;
  /** External Peers, sorted by name. */
  readonly peers: readonly (ExternalPeer & {
    /** The discovered or announced endpoint. If undefined, wait for the Peer's handshake. */
    readonly endpoint?: SocketEndpoint | undefined;
  })[];
  /** Segments for which the subnet has no address left. */
  readonly unnumbered: readonly string[];
}

/** The result does not depend on the order of the nodes or Peers. */
export function* buildTopology(input: TopologyInput): Steps<Topology> {
  const groups = groupBySegment(input.nodes, input);
  const endpoints = new EndpointSelector({
    ...input,
    published: publishedEndpoints([...groups.values()], input),
  });
  const peers = deduplicatePeers(input.peers, input.mode);
  yield;
  const numbered = yield* numberSegments(groups, input);
  yield;
  const names = new Set(numbered.map(({ name }) => name));

  const relays = relaysOf(numbered, input);
  yield;
  const choose = endpointChooser(numbered, endpoints, {
    ...input,
    relays: relayLookup(relays, input),
  });
  const segments = yield* mapInSteps(numbered, (draft) => completeSegment(draft, endpoints, choose(draft)));
  const own = segments.find(({ members }) => members.some(({ name }) => name === input.hostname));
  const ownNode = own?.members.find(({ name }) => name === input.hostname);
  const leader = own !== undefined && own.leader === ownNode;
  return {
    granularity: input.granularity,
    mode: input.mode,
    hostname: input.hostname,
    subnet: input.subnet,
    segments,
    own,
    ownNode,
    hasFailover: input.hasFailover === true,
    ...(relays && { relays }),
    leader,
    wireguardIP: own && leader ? interfaceAddress(own.tunnelAddress, input.subnet.length) : undefined,
    peers: peers.map((peer) => ({ ...peer, endpoint: endpointOf(peer, endpoints) })),
    publishedEndpoints: endpoints.published,
    unnumbered: [...groups.keys()].filter((name) => !names.has(name)),
  };
}

/**
 * Collects the `discovered-endpoints` annotations, except for two kinds of entry. This node's own entries are
 * skipped if its device has newer information. Endpoints inside the publisher's allowed-location-ips are
 * skipped unless they are local to this host too: they are routed through the mesh, so a laptop in an office
 * would displace the route to that office.
 */
export function publishedEndpoints(
  groups: readonly (readonly ReadyNode[])[],
  { hostname, learned, connected = [] }: Pick<TopologyInput, "hostname" | "learned" | "connected">,
): (readonly DiscoveredEndpoint[])[] {
  const known = new Set(learned.map(({ publicKey }) => publicKey));
  return groups.flatMap((members) => {
    const locationIPs = members.flatMap(({ allowedLocationIPs }) => allowedLocationIPs);
    const isBehindMesh = ({ endpoint: { address } }: DiscoveredEndpoint) => {
      const isIn = (prefixes: readonly Prefix[]) =>
        prefixes.some((prefix) => containsAddress(prefix, address));
      return isIn(locationIPs) && !isIn(connected);
    };
    return members.map(({ name, discoveredEndpoints }) => {
      if (name === hostname) return discoveredEndpoints.filter(({ publicKey }) => !known.has(publicKey));
      return locationIPs.length === 0
        ? discoveredEndpoints
        : discoveredEndpoints.filter((each) => !isBehindMesh(each));
    });
  });
}

type Draft = Pick<
  Segment,
  "name" | "neighbourhood" | "members" | "leader" | "elected" | "gateways" | "tunnelAddress"
>;

/** Elects the leaders and assigns tunnel addresses. Segments that get no address are omitted. */
function* numberSegments(groups: ReadonlyMap<string, ReadyNode[]>, input: TopologyInput): Steps<Draft[]> {
  const needsStandbys = input.hasFailover && groups.size < input.nodes.length;
  const duplicates = needsStandbys ? findKeyDuplicates(input.nodes, input.peers) : undefined;
  const selected = yield* mapInSteps([...groups], ([name, members]) => ({
    name,
    members,
    ...selectGateways(members, input, duplicates),
  }));
  // The elected node announces the address, so a failover never renumbers a segment.
  const addresses = assignTunnelAddresses(
    selected.map(({ name, members, elected }) => ({ name, members, leader: elected })),
    input,
  );
  yield;
  const probeAddresses = assignProbeAddresses(
    selected.flatMap(({ ranked }) => ranked),
    input.subnet,
    addresses.values(),
    needsStandbys ? reservedPrefixes(input) : [],
  );
  return selected.flatMap(({ name, members, leader, elected, ranked }) => {
    const tunnelAddress = addresses.get(name);
    if (tunnelAddress === undefined) return [];
    const addressed = ranked.flatMap((node) => {
      const probeAddress = probeAddresses.get(node);
      return probeAddress === undefined ? [] : { node, probeAddress };
    });
    const gateways = addressed.length === ranked.length ? addressed : [];
    const common = { name, neighbourhood: neighbourhood(leader, input), members, tunnelAddress };
    return { ...common, leader: gateways.length > 0 ? leader : elected, elected, gateways };
  });
}

function relaysOf(segments: readonly Draft[], input: TopologyInput): Relays | undefined {
  if (input.relaying === undefined) return undefined;
  const live = new Set(segments.map(({ name }) => name));
  const gateways = segments.flatMap(({ gateways, leader }) =>
    gateways.length > 0 ? gateways.map(({ node }) => node) : leader,
  );
  if (!gateways.some(({ name }) => name === input.hostname)) return undefined;
  return selectRelays({
    ...input,
    ...input.relaying,
    gateways,
    stale: input.relaying.staleNodes.filter(
      (node) => node.holdsTunnelAddress && !live.has(segmentName(node, input.granularity)),
    ),
    reserved: [...reservedPrefixes(input), ...segments.map(({ tunnelAddress }) => hostPrefix(tunnelAddress))],
    isRelayed: (publicKey) => input.endpointProgress?.get(publicKey)?.relay !== undefined,
  });
}

function reservedPrefixes({ nodes, peers }: TopologyInput): Prefix[] {
  return [
    ...nodes.flatMap((node) => [...memberPrefixes(node), ...node.allowedLocationIPs]),
    ...peers.flatMap(({ allowedIPs }) => allowedIPs),
  ];
}

/**
 * The last segment built for each leader. Reusing an unchanged segment preserves its identity, on which the
 * per-segment cache of claims is keyed. This affects only speed, never the result.
 */
const lastSegmentByLeader = new WeakMap<ReadyNode, Segment>();

/** Returns the previous object if nothing changed. The comparison must cover every field of `Segment`. */
function completeSegment(draft: Draft, endpoints: EndpointSelector, choice: SegmentEndpoints): Segment {
  const { leader, members, tunnelAddress } = draft;
  const undiscovered = isUndiscovered(leader, endpoints);
  const last = lastSegmentByLeader.get(leader);
  if (
    last !== undefined &&
    last.name === draft.name &&
    last.neighbourhood === draft.neighbourhood &&
    last.tunnelAddress.text === tunnelAddress.text &&
    last.isUndiscovered === undiscovered &&
    last.elected === draft.elected &&
    sameGateways(last.gateways, draft.gateways) &&
    sameEndpoints(last, choice) &&
    sameItems(last.members, members)
  )
    return last;
  const allowedIPs = [...members.flatMap(memberPrefixes), hostPrefix(tunnelAddress)];
  const segment = { ...draft, allowedIPs, isUndiscovered: undiscovered, ...choice };
  lastSegmentByLeader.set(leader, segment);
  return segment;
}

function sameGateways(a: readonly Gateway[], b: readonly Gateway[]): boolean {
  const isSame = ({ node, probeAddress }: Gateway, i: number) =>
    node === b[i]?.node && probeAddress.text === b[i].probeAddress.text;
  return a.length === b.length && a.every(isSame);
}

function sameItems<T>(a: readonly T[], b: readonly T[]): boolean {
  return a.length === b.length && a.every((item, i) => item === b[i]);
}

/** See `Segment`. */
export function isUndiscovered(leader: ReadyNode, endpoints: EndpointSelector): boolean {
  return leader.persistentKeepalive > 0 && !endpoints.isDiscovered(leader.publicKey);
}

export function endpointOf({ facts }: ExternalPeer, endpoints: EndpointSelector): SocketEndpoint | undefined {
  return endpoints.select({ ...facts, announced: facts.endpoint, internalIPs: [] });
}

function memberPrefixes({ podCIDRs, hosts }: ReadyNode): Prefix[] {
  return [...podCIDRs, ...hosts];
}

export interface ExternalPeer {
  readonly name: string;
  readonly facts: ReadyPeer;
  /** With host bits and without duplicates. May be empty in a mixed mesh, after earlier Peers took theirs. */
  readonly allowedIPs: readonly InterfaceAddress[];
}

/**
 * Sorts Peers by name. In a mixed mesh, an allowed IP goes to the first Peer that has the exact text.
 * Otherwise `resolveOwners` decides later, when it is known which Peers have a usable key.
 */
function deduplicatePeers(peers: readonly ReadyPeer[], mode: Mode): ExternalPeer[] {
  const takenByAny = new Set<string>();
  return [...peers].sort(compareNames).map((facts) => {
    const taken = rulesFor(mode).ignoresClaimsOfUnusablePeers ? new Set<string>() : takenByAny;
    const allowedIPs = facts.writtenAllowedIPs.filter(({ text }) => {
      const isFree = !taken.has(text);
      taken.add(text);
      return isFree;
    });
    return { name: facts.name, facts, allowedIPs };
  });
}

/** The segments to which this host's leader has a WireGuard tunnel. */
export function remoteSegments(topology: Topology): Segment[] {
  return topology.segments.filter((segment) => needsWireGuard(topology, segment));
}

export interface RemoteEnd extends TunnelEnd {
  readonly segment: Segment;
  /** Whether the node leads `segment`. Otherwise it is a standby. */
  readonly isLeader: boolean;
}

/** The leaders and standbys to which this host has a tunnel. Empty unless it is a leader or a standby itself. */
export function remoteEnds(topology: Topology): RemoteEnd[] {
  return remoteSegments(topology).flatMap((segment) =>
    segment.ends.map((end) => ({ ...end, segment, isLeader: end.node === segment.leader })),
  );
}

export const remoteEndsByKey = memoizeByIdentity(
  (topology: Topology) => new Map(remoteEnds(topology).map((end) => [end.node.publicKey, end])),
);

/** The keys of the remote gateways whose tunnel carries no traffic, because one of its ends is a standby. */
export function standbyTunnels(topology: Topology): Set<PublicKey> {
  const keys = new Set<PublicKey>();
  for (const { ends, leader } of remoteSegments(topology)) {
    for (const { node } of ends) if (!topology.leader || node !== leader) keys.add(node.publicKey);
  }
  return keys;
}

/** This host's entry in its segment's gateways. Undefined on a plain follower, and if there is no standby. */
export function ownGateway({ own, ownNode }: Topology): Gateway | undefined {
  return own?.gateways.find(({ node }) => node === ownNode);
}

/** Whether this host is a leader or a standby. */
export function hasTunnels(topology: Topology): boolean {
  return topology.leader || ownGateway(topology) !== undefined;
}

/** The segments that this host's leader reaches without WireGuard, including its own. */
export function nearSegments(topology: Topology): Segment[] {
  const { own } = topology;
  if (own === undefined) return [];
  return topology.segments.filter((segment) => !needsWireGuard(topology, segment));
}

function needsWireGuard(topology: Topology, segment: Segment): boolean {
  const { own } = topology;
  if (own === undefined || segment === own) return false;
  return segment.neighbourhood !== own.neighbourhood || isSwitchingToCross(topology, segment);
}

/**
 * During a migration from `full` to `cross`, two nodes in one location keep their tunnel until neither of
 * them announces `full`.
 */
function isSwitchingToCross({ granularity, mode, ownNode }: Topology, segment: Segment): boolean {
  if (granularity !== "cross" || !rulesFor(mode).respectsAnnouncedGranularity) return false;
  return segment.leader.granularity === "full" || ownNode?.granularity === "full";
}
