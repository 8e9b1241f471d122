/**
 * Points this host's routes at another gateway of its segment, without planning the mesh again. A route that leaves
 * the segment names the path that it takes (`towards`), and gets its next hop from the gateway that leads. The
 * firewall is the same under every leader, so a failover never waits for nftables.
 */
import {
  type Address,
  containsAddress,
  type Family,
  familyBits,
  hostPrefix,
  type Prefix,
} from "../../ip/index.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import type { NextHop, NextHops } from "../overlay/next-hops.ts";
import { type Path, type SourceContext, withSources } from "../plan/sources.ts";
import type { Topology } from "../topology/topology.ts";

export interface GatewayRoutes {
  /** The gateway that led when `routes` were planned. */
  readonly leader: string;
  readonly routes: readonly Route[];
  /** See `PlannedRoute`. One entry for each of `routes`. */
  readonly towards: readonly (Address | undefined)[];
  /** The link, next hop and sources of those routes while each gateway leads, by its name. */
  readonly hops: ReadonlyMap<string, ByFamily<Path>>;
}

export interface PlannedRoute extends Route {
  /** Set on a route that moves with the leader: the tunnel address of the segment that it leads to. */
  readonly towards?: Address | undefined;
}

type ByFamily<Value> = Readonly<Record<Family, Value | undefined>>;

function hopsTo(node: ReadyNode, nextHops: NextHops): ByFamily<NextHop> {
  return { 4: nextHops.to(node, 4), 6: nextHops.to(node, 6) };
}

interface HopContext {
  readonly nextHops: NextHops;
  readonly asLeader: SourceContext;
  readonly asFollower: SourceContext;
}

/** Returns the routes without their marks, and `GatewayRoutes` if this host's segment has standbys. */
export function planGatewayRoutes(
  planned: readonly PlannedRoute[],
  { nextHops, asLeader, asFollower }: HopContext,
): { readonly routes: readonly Route[]; readonly gatewayRoutes?: GatewayRoutes } {
  const { own, ownNode } = asLeader.topology;
  if (own === undefined || own.gateways.length === 0) return { routes: planned };
  const hopsOf = (node: ReadyNode): ByFamily<Path> => {
    const [sources, hops] = node === ownNode ? [asLeader, MESH] : [asFollower, hopsTo(node, nextHops)];
    return { 4: hops[4] && withSources(sources, hops[4], 4), 6: hops[6] && withSources(sources, hops[6], 6) };
  };
  const routes = planned.map(({ towards: _, ...route }) => route);
  const towards = planned.map((route) => route.towards);
  const hops = new Map(own.gateways.map(({ node }) => [node.name, hopsOf(node)]));
  return { routes, gatewayRoutes: { leader: own.leader.name, routes, towards, hops } };
}

/**
 * All routes of the host while this gateway leads its segment. The next plan may refine them by what only a leader
 * knows: route MTUs, and the internal IPs that it uses as endpoints.
 */
export function routesThrough(
  leader: string,
  { routes, towards, hops, leader: plannedLeader }: GatewayRoutes,
  { own, hostname, subnet }: Topology,
): readonly Route[] {
  const paths = hops.get(leader);
  if (paths === undefined || leader === plannedLeader) return routes;
  const leads = leader === hostname;
  // Traffic waits for this loop, and the agent runs without the optimizing compiler, so it avoids spreads.
  const moved: Route[] = [];
  for (const [index, route] of routes.entries()) {
    const target = towards[index];
    const { kind, destination, table, metric } = route;
    const path = paths[destination.family];
    if (target === undefined) moved.push(route);
    else if (path === undefined || target.text === own?.tunnelAddress.text) continue;
    else if (leads) moved.push(intoTunnel(route, target, path.source, subnet));
    else {
      const { link, gateway, source, outerSource } = path;
      moved.push({ kind, destination, link, gateway, source, outerSource, table, metric });
    }
  }
  // The leader and the elected node have the segment's tunnel address on their own link, so they get no route to it.
  const toLeader = paths[subnet.family];
  if (own === undefined || toLeader === undefined || leads || own.elected.name === hostname) return moved;
  const destination = hostPrefix(own.tunnelAddress);
  return [...moved, { kind: "unicast", destination, table: MAIN_TABLE, metric: 0, ...toLeader }];
}

function intoTunnel(
  { kind, destination, table, metric }: Route,
  target: Address,
  preferred: Address | undefined,
  subnet: Prefix,
): Route {
  const isOnLink =
    destination.length === familyBits(subnet.family) && containsAddress(subnet, destination.base);
  const gateway = isOnLink || target.family !== destination.family ? undefined : target;
  // Cilium chooses the source of its tunnel packets itself.
  const source = isOnLink || table !== MAIN_TABLE ? undefined : preferred;
  return { kind, destination, link: "mesh", gateway, source, table, metric };
}

const MESH: ByFamily<Path> = { 4: { link: "mesh" }, 6: { link: "mesh" } };
