/** Decides how the allowed-location-ips of other locations fail closed. */
import {
  containsPrefix,
  createPrefixIndex,
  isCatchAll,
  type Prefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { UnreachableInput } from "../plan/fail-closed.ts";
import { underlayEndpoints } from "../plan/underlay-endpoints.ts";
import { neighbourhood } from "../topology/segments.ts";

export interface BlockedLocationIPs {
  /** Routed through the mesh now. A fallback route covers the moments when the link is down. */
  readonly routed: readonly Prefix[];
  /** No live node serves these, and neither the host nor its pods may reach them. */
  readonly down: readonly Prefix[];
  /**
   * No live node serves these, but they contain something that the host needs. The host does not use the mesh
   * for them while their location is up either, so an outage there must not cut it off. Only pods are blocked.
   */
  readonly guarded: readonly Prefix[];
}

export function blockedLocationIPs(input: UnreachableInput): BlockedLocationIPs {
  const { facts, vicinity, topology, options, underlay, claims, routes } = input;
  const remote = facts.nodes.filter((node) => node.allowedLocationIPs.length > 0 && !vicinity.isNear(node));
  if (options.blockLocationIPs === false || remote.length === 0) return { routed: [], down: [], guarded: [] };

  const optedOut = new Set(
    facts.nodes.filter((node) => !node.blocksLocationIPs).map((node) => neighbourhood(node, topology)),
  );
  const ownNetworks = [
    ...underlay.local,
    ...facts.nodes.filter(vicinity.isNear).flatMap((node) => node.allowedLocationIPs),
  ];
  const live = new Set(topology.segments.flatMap(({ members }) => members.map(({ name }) => name)));
  const winning = new Set(claims.map(({ prefix }) => prefix.text));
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
  const isSafe = (prefix: Prefix) => underlay.conflictWith(prefix) === undefined;
  const routed = wanted.filter((prefix) => hasRoute.has(prefix.text) && isSafe(prefix));
  const unserved = wanted.filter(({ text }) => !winning.has(text));
  if (unserved.length === 0) return { routed, down: [], guarded: [] };

  // A stale node's annotation must not take addresses away from a pod CIDR or a Peer.
  const taken = indexOf([
    options.subnet,
    ...facts.nodes.flatMap(({ podCIDRs }) => podCIDRs),
    ...claims.flatMap(({ kind, prefix }) => (kind === "allowed IP" && prefix.length > 0 ? [prefix] : [])),
  ]);
  const isConnected = (prefix: Prefix) => underlay.local.some((own) => containsPrefix(own, prefix));
  const needed = indexOf(
    [...underlayEndpoints(facts, topology), ...vicinity.nearIPs, ...ownNetworks].filter(
      (p) => !isConnected(p),
    ),
  );
  const isNeeded = (prefix: Prefix) => !isSafe(prefix) || needed.within(prefix).length > 0;
  const free = unserved.filter((prefix) => taken.covering(prefix).length === 0);
  return { routed, down: free.filter((prefix) => !isNeeded(prefix)), guarded: free.filter(isNeeded) };
}

function indexOf(prefixes: readonly Prefix[]) {
  return createPrefixIndex(prefixes.map((prefix) => [prefix, true] as const));
}
