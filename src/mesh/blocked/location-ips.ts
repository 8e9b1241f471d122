/** Decides how the allowed-location-ips of other locations fail closed. */
import {
  containsPrefix,
  coveredBy,
  indexPrefixes,
  isCatchAll,
  type Prefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { Route } from "../host-state.ts";
import type { MeshOptions } from "../options.ts";
import { splitRanges } from "../plan/split-ranges.ts";
import type { Underlay } from "../plan/underlay.ts";
import { underlayEndpoints } from "../plan/underlay-endpoints.ts";
import { routedSegments, type Vicinity } from "../plan/vicinity.ts";
import { type Claim, isSegment } from "../topology/claims.ts";
import { neighbourhood } from "../topology/segments.ts";
import type { Topology } from "../topology/topology.ts";

export interface LocationIPsInput {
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
}

export interface BlockedLocationIPs {
  /** Routed through the mesh now. A fallback route covers the moments when the link is down. */
  readonly routed: readonly Prefix[];
  /** No live node serves these, and neither the host nor its pods may reach them. */
  readonly down: readonly Prefix[];
  /** No live node serves these, but they contain something that the host needs. Pods are blocked separately. */
  readonly guarded: readonly Prefix[];
  /** The rest of `guarded`, which the host may not reach either. Omits a range that has too many parts. */
  readonly parts: readonly Prefix[];
}

const NONE: BlockedLocationIPs = { routed: [], down: [], guarded: [], parts: [] };

export function blockedLocationIPs(input: LocationIPsInput): BlockedLocationIPs {
  const { facts, vicinity, topology, options, underlay, claims, routedClaims, routes } = input;
  const remote = facts.nodes.filter((node) => node.allowedLocationIPs.length > 0 && !vicinity.isNear(node));
  if (options.blockLocationIPs === false || remote.length === 0) return NONE;

  const optedOut = new Set(
    facts.nodes.filter((node) => !node.blocksLocationIPs).map((node) => neighbourhood(node, topology)),
  );
  const ownNetworks = [
    ...underlay.local,
    ...facts.nodes.filter(vicinity.isNear).flatMap((node) => node.allowedLocationIPs),
  ].filter(({ length }) => length > 0);
  const reached = routedSegments(routedClaims, routes);
  const segments = topology.segments.filter(({ name }) => reached.has(name));
  const live = new Set(segments.flatMap(({ members }) => members.map(({ name }) => name)));
  const usable = claims.filter(({ holder }) => !isSegment(holder) || reached.has(holder.name));
  const winning = new Set(usable.map(({ prefix }) => prefix.text));
  const wanted = uniquePrefixes(
    remote
      .filter((node) => !optedOut.has(neighbourhood(node, topology)))
      // A live node's prefix that lost a conflict is reported as ignored.
      .flatMap((node) =>
        node.allowedLocationIPs.filter(({ text }) => !live.has(node.name) || winning.has(text)),
      )
      .filter((prefix) => !isCatchAll(prefix) && !ownNetworks.some((own) => containsPrefix(own, prefix))),
  );

  const hasRoute = new Set(routes.map(({ destination }) => destination.text));
  const isWanted = coveredBy(wanted);
  const routed = routedClaims
    .filter(({ kind, prefix }) => kind === "allowed-location-ip" && hasRoute.has(prefix.text))
    .map(({ prefix }) => prefix)
    .filter((prefix) => isWanted(prefix) && underlay.conflictWith(prefix) === undefined);
  const unserved = wanted.filter(({ text }) => !winning.has(text));
  if (unserved.length === 0) return { ...NONE, routed };

  // A stale node's annotation must not take addresses away from a pod CIDR or a Peer.
  const podCIDRs = [options.subnet, ...facts.nodes.flatMap((node) => node.podCIDRs)];
  const isTaken = coveredBy([
    ...podCIDRs,
    ...claims.flatMap(({ kind, prefix }) =>
      kind === "allowed IP" && prefix.length > 0 && !underlay.isRoutedNetwork(prefix) ? [prefix] : [],
    ),
    ...options.serviceCIDRs,
  ]);
  const isConnected = (prefix: Prefix) => underlay.local.some((own) => containsPrefix(own, prefix));
  const needed = indexPrefixes(
    [
      ...underlayEndpoints(facts, topology),
      // A stale node has to reach the API server in order to return, and either end may be a node's address.
      ...facts.nodes.flatMap(({ hosts }) => hosts).filter(({ text }) => !hasRoute.has(text)),
      ...vicinity.nearIPs,
      ...ownNetworks,
      // The host's own connections need a route to a Service's address before kube-proxy translates it.
      ...options.serviceCIDRs,
    ].filter((prefix) => !isConnected(prefix)),
  );
  const free = unserved
    .filter((prefix) => !isTaken(prefix) && !underlay.isRoutedNetwork(prefix))
    .map((prefix) => ({
      prefix,
      holes: [
        ...needed.within(prefix).map(([hole]) => ({ prefix: hole })),
        ...(underlay.holesIn(prefix) ?? []),
      ],
    }));
  const withHoles = free.filter(({ holes }) => holes.length > 0);
  const others = [...podCIDRs, ...claims.map(({ prefix }) => prefix), ...underlay.hostNetworks];
  return {
    routed,
    down: free.filter(({ holes }) => holes.length === 0).map(({ prefix }) => prefix),
    guarded: withHoles.map(({ prefix }) => prefix),
    parts: [...splitRanges(withHoles, others).values()].flat(),
  };
}
