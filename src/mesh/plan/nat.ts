/** Detects NAT in front of this host, turns keepalive on, and selects the discovered endpoints to publish. */
import { type Address, containsAddress, isPublic } from "../../ip/index.ts";
import { type PublicKey, type SocketEndpoint, sameEndpoint } from "../../wireguard/index.ts";
import { byKey, type DiscoveredEndpoint, publishableEndpoints } from "../facts/discovered-endpoints.ts";
import { AUTOMATIC_KEEPALIVE, keepaliveOf, mayBeBehindNat } from "../facts/nat.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { OwnHost, PlanInput } from "../options.ts";
import type { EndpointChoice } from "../topology/endpoint-candidates.ts";
import { isRelayAddress } from "../topology/relays.ts";
import { hasTunnels, remoteSegments, standbyTunnels, type Topology } from "../topology/topology.ts";

/**
 * Returns the keepalive that this host needs towards an endpoint, or 0. It is decided per tunnel, so that nodes
 * on a shared private network stay silent towards each other. An annotation, even 0, sets the interval.
 */
export function automaticKeepalive(
  topology: Topology,
  own: OwnHost,
): (endpoint: SocketEndpoint | undefined) => number {
  const { ownNode } = topology;
  if (ownNode === undefined || ownNode.level < 2) return () => 0;
  const interval = ownNode.hasKeepaliveAnnotation ? ownNode.persistentKeepalive : AUTOMATIC_KEEPALIVE;
  const addresses = addressesOf(ownNode, own);
  const isShielded = isShieldedFromInternet(addresses);
  // A NAT between two private networks, such as that of a virtual machine, shows only in what others see.
  const seenAs = topology.publishedEndpoints.get(ownNode.publicKey)?.address;
  const isTranslated =
    seenAs !== undefined && !isPublic(seenAs) && addresses.every(({ text }) => text !== seenAs.text);
  return (endpoint) => {
    if (endpoint === undefined) return 0;
    const crossesNat = isTranslated || (isShielded && isPublic(endpoint.address));
    const isOnLink = () => own.connected?.some((prefix) => containsAddress(prefix, endpoint.address));
    return crossesNat && !isOnLink() ? interval : 0;
  };
}

/** Returns the keepalive of this host's tunnel to a remote leader or standby, or 0. */
export function tunnelKeepalive(topology: Topology, own: OwnHost): (end: EndpointChoice) => number {
  const annotated = topology.ownNode?.persistentKeepalive ?? 0;
  const automatic = automaticKeepalive(topology, own);
  return ({ endpoint }) => annotated || automatic(endpoint);
}

/**
 * Whether this host is known to be behind NAT: it has no public IPv4 address, and yet reaches a public API
 * server or is seen at a foreign address. The result sticks, because reports come and go with their sessions.
 */
export function detectsNat({ ownNode, own: segment, publishedEndpoints }: Topology, own: OwnHost): boolean {
  if (ownNode === undefined) return false;
  const addresses = addressesOf(ownNode, own);
  const hasPrivateIPv4 = ownNode.internalIPs.some(({ address }) => address.family === 4);
  if (!isShieldedFromInternet(addresses) || !hasPrivateIPv4) return false;
  const seenAs = publishedEndpoints.get(ownNode.publicKey)?.address;
  return (
    ownNode.reportsNat ||
    segment?.leader.reportsNat === true ||
    own.apiServer?.some((address) => address.family === 4 && isPublic(address)) === true ||
    (seenAs !== undefined && addresses.every(({ text }) => text !== seenAs.text))
  );
}

/** Outside an agent, only the announced addresses are known. */
function addressesOf({ endpoints, internalIPs }: ReadyNode, { addresses }: OwnHost): readonly Address[] {
  const announced = endpoints.flatMap((endpoint) => (endpoint.kind === "address" ? [endpoint.address] : []));
  return addresses ?? [...announced, ...internalIPs.map(({ address }) => address)];
}

/**
 * Without a public IPv4 address, a host reaches the Internet through NAT. A global IPv6 address does not count,
 * because a stateful firewall in front of it needs keepalives as well, and cannot be detected.
 */
function isShieldedFromInternet(addresses: readonly Address[]): boolean {
  return !addresses.some((address) => address.family === 4 && isPublic(address));
}

/**
 * The number of nodes that publish the endpoint of a node without a keepalive annotation. If all did, the
 * annotations would grow with the square of the mesh.
 */
export const MAX_REPORTERS = 3;

/** About 90 kB. Kubernetes limits all annotations of an object to 256 kB. */
const MAX_PUBLISHED_ENDPOINTS = 1_000;

/** The `discovered-endpoints` of this host, sorted by key. */
export function endpointsToPublish(topology: Topology, { own, now }: PlanInput): DiscoveredEndpoint[] {
  const nodes = topology.segments.flatMap(({ members }) => members);
  // Only between leaders does every node publish, which Kilo relies on. Standbys would multiply that by nine.
  const standbys = standbyTunnels(topology);
  const roaming = [
    ...nodes.filter((node) => node.persistentKeepalive > 0 && !standbys.has(node.publicKey)),
    ...translatedGateways(topology, nodes, own),
    ...topology.peers.flatMap(({ facts }) => (facts.persistentKeepalive > 0 ? facts : [])),
  ];
  const keepalives = new Map(roaming.map((owner) => [owner.publicKey, keepaliveOf(owner)]));
  const forFollowers = endpointsForFollowers(topology, own);
  const all = [...publishableEndpoints(own.learned, keepalives, now), ...forFollowers].filter(
    ({ endpoint }) => !isRelayAddress(topology.relays, endpoint.address),
  );
  const entries = new Map(all.map((entry) => [entry.publicKey, entry]));
  // The limit drops Peers first, then standbys, and last what the followers need for their routes.
  const byNeed = new Set(
    [...forFollowers, ...roaming].flatMap(({ publicKey }) => entries.get(publicKey) ?? []),
  );
  return [...byNeed].slice(0, MAX_PUBLISHED_ENDPOINTS).sort(byKey);
}

/** The remote gateways that this host sees behind NAT, unless enough other nodes report them. Standbys come last. */
function translatedGateways(topology: Topology, nodes: readonly ReadyNode[], own: OwnHost): ReadyNode[] {
  if (!hasTunnels(topology) || own.endpointProgress === undefined) return [];
  const reporters = new Map<PublicKey, number>();
  for (const node of nodes.filter(({ name }) => name < topology.hostname)) {
    for (const { publicKey, endpoint } of node.discoveredEndpoints) {
      if (isPublic(endpoint.address)) reporters.set(publicKey, (reporters.get(publicKey) ?? 0) + 1);
    }
  }
  const learned = new Map(own.learned.map(({ publicKey, endpoint }) => [publicKey, endpoint]));
  const segments = remoteSegments(topology);
  return [
    ...segments.map(({ elected }) => elected),
    ...segments.flatMap(({ ends, elected }) => ends.flatMap(({ node }) => (node === elected ? [] : node))),
  ]
    .filter((node) => isTranslated(node, learned.get(node.publicKey)))
    .filter(({ publicKey }) => (reporters.get(publicKey) ?? 0) < MAX_REPORTERS);
}

function isTranslated(node: ReadyNode, seen: SocketEndpoint | undefined): boolean {
  if (seen === undefined || !mayBeBehindNat(node) || sameEndpoint(seen, node.endpoints[0])) return false;
  return node.internalIPs.every(({ address }) => address.text !== seen.address.text);
}

/** The internal IPs that this leader uses as endpoints. Its followers must not route them to it. */
function endpointsForFollowers(topology: Topology, { endpointProgress }: OwnHost): DiscoveredEndpoint[] {
  if (!topology.leader || topology.own?.members.length === 1) return [];
  return remoteSegments(topology).flatMap(({ leader: { publicKey }, internalEndpoint }) => {
    const endpoint = endpointProgress?.get(publicKey)?.answered;
    return internalEndpoint === "confirmed" && endpoint !== undefined ? { publicKey, endpoint } : [];
  });
}
