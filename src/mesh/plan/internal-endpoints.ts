/**
 * Internal IPs that are also endpoints. WireGuard's own packets follow the routing table, so such an address
 * must not be routed into the tunnel. Until it has answered, it gets no other traffic either.
 */
import { containsAddress, hostPrefix, isPublic, type Prefix, textsOf } from "../../ip/index.ts";
import type { OwnHost } from "../options.ts";
import { internalEndpointOf } from "../topology/endpoint-candidates.ts";
import { announcesInternalIP, endpointOwner } from "../topology/endpoints.ts";
import type { CandidateRouting } from "../topology/routes.ts";
import { remoteSegments, type Segment, type Topology } from "../topology/topology.ts";
import type { Underlay } from "./underlay.ts";

/**
 * Removes the routes to those addresses. A remote leader that may send to this host's internal IP replies to
 * that address outside the tunnel, so routes to its segment use the tunnel address as their source instead.
 */
export function withoutInternalEndpoints(
  routing: CandidateRouting,
  topology: Topology,
  { connected = [], endpointProgress }: OwnHost,
): CandidateRouting {
  const { ownNode, leader } = topology;
  if (!leader || ownNode === undefined || endpointProgress === undefined) return routing;
  const isPrivate = announcesInternalIP(endpointOwner(ownNode, ownNode.endpoints[0]));
  const isOnLink = ({ leader }: Segment) =>
    leader.internalIPs.some(({ address }) => connected.some((prefix) => containsAddress(prefix, address)));
  const unrouted = new Map<string, string | undefined>();
  const adjacent = new Set<string>();
  for (const segment of remoteSegments(topology)) {
    const isUsed = segment.internalEndpoint !== undefined;
    if (isUsed) unrouted.set(segment.leader.name, internalPrefixOf(segment)[0]?.text);
    if (segment.internalEndpoint === "confirmed" || (isPrivate && isOnLink(segment)))
      for (const { name } of segment.members) adjacent.add(name);
  }
  if (unrouted.size === 0 && adjacent.size === 0) return routing;
  const routes = routing.routes.flatMap((route) => {
    const { owner, link, destination } = route;
    if (link !== "mesh" || owner.kind !== "Node") return route;
    if (unrouted.get(owner.name) === destination.text) return [];
    return adjacent.has(owner.name) ? { ...route, source: undefined } : route;
  });
  return { routes, rules: routing.rules };
}

/**
 * The internal IPs that are being tried as endpoints. Nothing is forwarded to them, and `host` keeps the host's own
 * packets from following WireGuard's.
 *
 * Cutting off a control plane is worse than the leak, so these addresses stay open for the host: local networks, the
 * API server, an address that has answered before, and the only candidate in a cluster that shows no sign of NAT.
 */
export function unconfirmedInternalIPs(topology: Topology, underlay: Underlay, own: OwnHost) {
  const { ownNode } = topology;
  if (ownNode === undefined) return [];
  const spansInternet =
    own.apiServer?.some(isPublic) ||
    ownNode.persistentKeepalive > 0 ||
    !announcesInternalIP(endpointOwner(ownNode, ownNode.endpoints[0]));
  const verdictFor = ({ leader, candidates, internalEndpoint }: Segment, prefix: Prefix) => {
    if (underlay.overlapsLocal(prefix)) return "absent-node" as const;
    if (internalEndpoint === "fallback") return "blocked" as const;
    const mayBeStranger = spansInternet || leader.persistentKeepalive > 0 || candidates.length > 1;
    return internalEndpoint === "new" && mayBeStranger ? ("established" as const) : ("absent-node" as const);
  };
  return unconfirmedSegments(topology).flatMap((segment) =>
    internalPrefixOf(segment)
      .filter(({ text }) => !underlay.isApiServer(text))
      .map((prefix) => ({ prefix, host: verdictFor(segment, prefix) })),
  );
}

/** Locations may reuse an address, so one that is confirmed for another node is left out. */
function unconfirmedSegments(topology: Topology): Segment[] {
  const remote = topology.leader ? remoteSegments(topology) : [];
  const isUnconfirmed = ({ internalEndpoint }: Segment) =>
    internalEndpoint !== undefined && internalEndpoint !== "confirmed";
  if (!remote.some(isUnconfirmed)) return [];
  const others = remote.filter(({ internalEndpoint }) => internalEndpoint === "confirmed");
  const inUse = textsOf(others.flatMap(internalPrefixOf));
  return remote.filter(
    (segment) => isUnconfirmed(segment) && internalPrefixOf(segment).every(({ text }) => !inUse.has(text)),
  );
}

function internalPrefixOf({ leader }: Segment): Prefix[] {
  const internal = internalEndpointOf(leader);
  return internal === undefined ? [] : [hostPrefix(internal.address)];
}
