/**
 * Internal IPs that are also endpoints. WireGuard's own packets follow the routing table, so such an address
 * must not be routed into the tunnel. Until it has answered, it gets no other traffic either.
 */
import { containsAddress, hostPrefix, isPublic, mergePrefixes, type Prefix } from "../../ip/index.ts";
import type { TRIAL_SET_NAMES } from "../host-state.ts";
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

/** The internal IPs that are being tried as endpoints. Nothing is forwarded to them. */
export function unconfirmedInternalIPs(topology: Topology): Prefix[] {
  return unconfirmedSegments(topology).flatMap(internalPrefixOf);
}

/**
 * The firewall sets that keep the host's own packets from following WireGuard's to an unconfirmed address.
 * Undefined if there is none.
 *
 * Cutting off a control plane is worse than the leak, so these addresses stay open: local networks, the API
 * server, an address that has answered before, and the only candidate in a cluster that shows no sign of NAT.
 */
export function trialSets(topology: Topology, underlay: Underlay, own: OwnHost): TrialSets | undefined {
  const { ownNode } = topology;
  if (ownNode === undefined) return undefined;
  const spansInternet =
    own.apiServer?.some(isPublic) ||
    ownNode.persistentKeepalive > 0 ||
    !announcesInternalIP(endpointOwner(ownNode, ownNode.endpoints[0]));
  const mayBeStranger = ({ leader, candidates }: Segment) =>
    spansInternet || leader.persistentKeepalive > 0 || candidates.length > 1;
  const segments = unconfirmedSegments(topology);
  const addressesOf = (matches: (segment: Segment) => boolean) =>
    mergePrefixes(
      segments
        .filter(matches)
        .flatMap(internalPrefixOf)
        .filter((prefix) => !underlay.overlapsLocal(prefix)),
    );
  const sets = {
    trial_new: addressesOf((segment) => segment.internalEndpoint === "new" && mayBeStranger(segment)),
    trial_fallback: addressesOf(({ internalEndpoint }) => internalEndpoint === "fallback"),
  };
  return sets.trial_new.length + sets.trial_fallback.length === 0 ? undefined : sets;
}

export type TrialSets = Record<(typeof TRIAL_SET_NAMES)[number], readonly Prefix[]>;

/** Locations may reuse an address, so one that is confirmed for another node is left out. */
function unconfirmedSegments(topology: Topology): Segment[] {
  const remote = topology.leader ? remoteSegments(topology) : [];
  const isUnconfirmed = ({ internalEndpoint }: Segment) =>
    internalEndpoint !== undefined && internalEndpoint !== "confirmed";
  if (!remote.some(isUnconfirmed)) return [];
  const others = remote.filter(({ internalEndpoint }) => internalEndpoint === "confirmed");
  const inUse = new Set(others.flatMap(internalPrefixOf).map(({ text }) => text));
  return remote.filter(
    (segment) => isUnconfirmed(segment) && internalPrefixOf(segment).every(({ text }) => !inUse.has(text)),
  );
}

function internalPrefixOf({ leader }: Segment): Prefix[] {
  const internal = internalEndpointOf(leader);
  return internal === undefined ? [] : [hostPrefix(internal.address)];
}
