/** Plans the WireGuard configuration of an external Peer, such as a laptop, for `kgctl showconf peer`. */
import {
  createPrefixIndex,
  hostPrefix,
  type InterfaceAddress,
  isCatchAll,
  type Prefix,
} from "../../ip/index.ts";
import { formatEndpoint, type PeerConfig } from "../../wireguard/index.ts";
import type { AccessEntry } from "../access/list.ts";
import { isStandbyPeer, MAX_PEER_GATEWAYS } from "../facts/peer-gateways.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { Mode } from "../kilo-compatibility.ts";
import type { PlanInput, Resolve } from "../options.ts";
import { nodeProblem, type Problem, peerProblem, sortProblems } from "../problems.ts";
import { hasPublicEndpoint } from "../topology/leader.ts";
import { servingGateway } from "../topology/serving.ts";
import type { Topology } from "../topology/topology.ts";
import { awaitsDiscovery, heldPrefixes, segmentPeer } from "./device.ts";
import { nameProblems, type UnresolvedName, unresolvedNames } from "./diagnostics.ts";
import type { Ownership } from "./ownership.ts";
import { resolveMesh } from "./plan.ts";
import { describeSplit, splitRanges } from "./split-ranges.ts";

export interface PeerPlan {
  readonly mode: Mode;
  /** As the Peer sees it: the leader of each segment is the gateway that serves the Peer. */
  readonly topology: Topology;
  /** The nodes that the Peer has to name in order to use the active leaders. */
  readonly wantedGateways: readonly string[];
  /** The Peer's allowed IPs, with host bits. */
  readonly addresses: readonly InterfaceAddress[];
  /** Its own access list, if it has one. */
  readonly allow?: readonly AccessEntry[] | undefined;
  /** The segments in order, then the other external Peers by name. */
  readonly peers: readonly PeerConfig[];
  /** Whether the Peer is in the mesh. If not, `problems` gives the reason and no node will answer it. */
  readonly ready: boolean;
  /** Sorted. */
  readonly problems: readonly Problem[];
  readonly unresolved: readonly UnresolvedName[];
}

/** Matches no Node, so that every segment is remote. */
const NO_HOST = "";

/**
 * Resolves the mesh as if the gateways that serve a Peer led their segments.
 * @param gateways the nodes that the Peer names
 */
export function resolveAsServed(
  input: PlanInput,
  gateways: readonly string[],
  actual = resolveMesh({ ...input, hostname: NO_HOST }),
): ReturnType<typeof resolveMesh> {
  const claims = actual.topology.segments.flatMap((segment) => {
    const serving = servingGateway(segment, { gateways });
    return serving === segment.leader ? [] : [[serving.name, Number.POSITIVE_INFINITY] as const];
  });
  if (claims.length === 0) return actual;
  return resolveMesh({ ...input, hostname: NO_HOST, claims: new Map([...(input.claims ?? []), ...claims]) });
}

/** Returns undefined if no Peer has this name. */
export function planPeer(input: PlanInput, peerName: string): PeerPlan | undefined {
  const actual = resolveMesh({ ...input, hostname: NO_HOST });
  const own = actual.facts.peers.find(({ name }) => name === peerName);
  if (own === undefined) return undefined;
  const { facts, topology, ownership, problems } = resolveAsServed(input, own.gateways, actual);
  const unresolved = unresolvedNames(topology, input.resolve);
  const configured = aroundEndpoints(
    remotePeers(topology, ownership, peerName),
    topology,
    ownership,
    peerName,
  );
  const hidden = topology.segments.filter(awaitsDiscovery).map(({ leader, endpoint }) => {
    const consequence =
      own.endpoint === undefined && endpoint !== undefined
        ? `and only its own network can reach ${formatEndpoint(endpoint)}`
        : `so ${peerName} must wait for this node to connect`;
    const message = `no public endpoint has been discovered yet, ${consequence}`;
    return nodeProblem(leader.name, "endpoint-hidden", message);
  });
  const isReady = topology.peers.some((peer) => peer.name === peerName && ownership.hasUsableKey(peer));
  return {
    mode: facts.mode,
    topology,
    wantedGateways: wantedGateways(actual.topology, own.gateways, input.resolve),
    addresses: own.writtenAllowedIPs,
    ...(own.access?.allow && { allow: own.access.allow }),
    peers: configured.peers,
    ready: isReady,
    problems: sortProblems([
      ...problems,
      ...nameProblems(unresolved),
      ...hidden,
      ...(isReady ? missingFamilies(topology, peerName, own.allowedIPs) : []),
      ...configured.problems,
    ]),
    unresolved,
  };
}

/**
 * A leader stays named after it wins the election. It may have won only because the previous winner went stale, and
 * the agents notice that node's absence and return at other moments than the Peer.
 *
 * The Peer initiates its tunnels, so it does not leave a public endpoint for a private one. The elected node may
 * only be cordoned, and then keeps serving it.
 */
export function wantedGateways(
  { segments, mode }: Topology,
  named: readonly string[],
  resolve: Resolve,
): string[] {
  const isPublicNode = ({ endpoints }: ReadyNode) => hasPublicEndpoint(endpoints, mode, resolve);
  return segments
    .filter(({ leader, elected }) => isPublicNode(leader) || !isPublicNode(elected))
    .filter(({ leader, elected }) => leader !== elected || named.includes(leader.name))
    .map(({ leader }) => leader.name)
    .slice(0, MAX_PEER_GATEWAYS);
}

/** The leaders drop packets whose source is not among the Peer's allowed IPs. */
function missingFamilies({ segments }: Topology, peerName: string, allowedIPs: readonly Prefix[]): Problem[] {
  const pods = segments.flatMap(({ members }) => members.flatMap(({ podCIDRs }) => podCIDRs));
  const has = (prefixes: readonly Prefix[], family: number) =>
    prefixes.some((prefix) => prefix.family === family);
  return [4, 6]
    .filter((family) => has(pods, family) && !has(allowedIPs, family))
    .map((family) =>
      peerProblem(
        peerName,
        "peer-without-family",
        `has no IPv${family} allowed IP, so it cannot reach pods over IPv${family}`,
      ),
    );
}

/**
 * Every peer gets this Peer's keepalive. Segments also get its preshared key, which their leaders have too.
 */
function remotePeers(topology: Topology, ownership: Ownership, peerName: string): PeerConfig[] {
  const own = topology.peers.find(({ name }) => name === peerName)?.facts;
  const keepalive = own?.persistentKeepalive ?? 0;
  const segments = topology.segments.filter(ownership.hasUsableKey).map((segment) => {
    const peer = segmentPeer(segment, ownership, keepalive);
    // A leader behind NAT initiates the handshake, but it cannot if the Peer has no endpoint. Its private
    // address at least works on its own network.
    const endpoint = awaitsDiscovery(segment) && own?.endpoint !== undefined ? undefined : peer.endpoint;
    return { ...peer, endpoint, presharedKey: own?.presharedKey };
  });
  const peers = topology.peers.filter(
    (peer) => peer.name !== peerName && ownership.hasUsableKey(peer) && !isStandbyPeer(peer.facts),
  );
  return [
    ...segments,
    ...peers.map((peer) => ({
      publicKey: peer.facts.publicKey,
      endpoint: peer.endpoint,
      allowedIPs: heldPrefixes(peer, ownership),
      persistentKeepalive: keepalive,
    })),
  ];
}

/**
 * A client routes all allowed IPs into the tunnel, so one that contains an endpoint would loop or nest the
 * tunnels. It is split around the endpoints, or else omitted. wg-quick handles a default route by itself.
 */
function aroundEndpoints(
  peers: readonly PeerConfig[],
  topology: Topology,
  ownership: Ownership,
  peerName: string,
) {
  const leaders = new Set(topology.segments.map(({ leader }) => leader.publicKey));
  const endpoints = createPrefixIndex(
    peers.flatMap(({ endpoint, publicKey }) => {
      if (endpoint === undefined) return [];
      const hole = {
        prefix: hostPrefix(endpoint.address),
        description: "a tunnel endpoint",
        ofLeader: leaders.has(publicKey),
      };
      return [[hole.prefix, hole] as const];
    }),
  );
  // The endpoint of another Peer takes no address from a node or its pods.
  const holesIn = (prefix: Prefix) => {
    const kind = ownership.claimOf(prefix)?.kind;
    const isNetwork = kind === "allowed IP" || kind === "allowed-location-ip";
    return endpoints.within(prefix).flatMap(([, hole]) => (isNetwork || hole.ofLeader ? hole : []));
  };
  const all = peers.flatMap(({ allowedIPs }) => allowedIPs);
  const ranges = all
    .map((prefix) => ({ prefix, holes: holesIn(prefix) }))
    .filter(({ prefix, holes }) => prefix.length > 0 && holes.length > 0);
  const split = splitRanges(
    ranges.filter(({ prefix }) => !isCatchAll(prefix)),
    all,
  );
  const parts = new Map(ranges.map((range) => [range.prefix, split.get(range) ?? []]));
  const problems = ranges.map((range) => {
    const omitted = `${range.prefix.text} is omitted because it contains the tunnel endpoint ${range.holes[0]?.prefix.base.text}`;
    return peerProblem(peerName, "route-to-endpoint", split.has(range) ? describeSplit(range) : omitted);
  });
  return {
    peers: peers.map((peer) => ({
      ...peer,
      allowedIPs: peer.allowedIPs.flatMap((prefix) => parts.get(prefix) ?? prefix),
    })),
    problems,
  };
}
