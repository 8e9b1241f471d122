/**
 * Derives this host's routes and addresses under another leader from a finished plan, without planning the mesh
 * again. The rest of the state is the same under every leader, so a failover never waits for nftables.
 */
import {
  type Address,
  containsAddress,
  type Family,
  familyBits,
  hostPrefix,
  type InterfaceAddress,
  type Prefix,
} from "../../ip/index.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import type { NextHop, NextHops } from "../overlay/next-hops.ts";
import { meshAddresses } from "./gateway.ts";
import { type Path, type SourceContext, withSources } from "./sources.ts";

export interface Handover {
  /**
   * All routes of the host if this member of its segment led. The next plan may refine them by what only a leader
   * knows: route MTUs, and the internal IPs that it uses as endpoints.
   */
  routesFor(leader: ReadyNode): readonly Route[];
  /** The addresses of the mesh link. */
  addressesFor(leader: ReadyNode): readonly InterfaceAddress[];
}

export interface PlannedRoute extends Route {
  /** Set on a route that moves with the leader: the tunnel address of the segment that it leads to. */
  readonly towards?: Address | undefined;
}

type ByFamily<Value> = Readonly<Record<Family, Value | undefined>>;

function hopsTo(node: ReadyNode, nextHops: NextHops): ByFamily<NextHop> {
  return { 4: nextHops.to(node, 4), 6: nextHops.to(node, 6) };
}

interface HandoverInput {
  readonly nextHops: NextHops;
  readonly asLeader: SourceContext;
  readonly asFollower: SourceContext;
}

/** Returns the routes without their marks, and a `Handover` if this host's segment has standbys. */
export function planHandover(
  planned: readonly PlannedRoute[],
  input: HandoverInput,
): { readonly routes: readonly Route[]; readonly handover?: Handover } {
  const { topology } = input.asLeader;
  if ((topology.own?.gateways.length ?? 0) === 0) return { routes: planned };
  const targets = planned.map(({ towards }) => towards);
  const routes = planned.map(({ towards: _, ...route }) => route);
  return { routes, handover: createHandover(routes, targets, input) };
}

/** A function of its own, so that the result does not keep the marked routes in memory. */
function createHandover(
  routes: readonly Route[],
  targets: readonly (Address | undefined)[],
  input: HandoverInput,
): Handover {
  const { topology } = input.asLeader;
  return {
    routesFor: (leader) =>
      leader.name === topology.own?.leader.name ? routes : reroute(routes, targets, leader, input),
    addressesFor: (leader) => meshAddresses(topology, leader),
  };
}

function reroute(
  routes: readonly Route[],
  targets: readonly (Address | undefined)[],
  leader: ReadyNode,
  { nextHops, asLeader, asFollower }: HandoverInput,
): Route[] {
  const { own, hostname, subnet } = asLeader.topology;
  const leads = leader.name === hostname;
  const sources = leads ? asLeader : asFollower;
  const hops = leads ? { 4: MESH, 6: MESH } : hopsTo(leader, nextHops);
  const paths = {
    4: hops[4] && withSources(sources, hops[4], 4),
    6: hops[6] && withSources(sources, hops[6], 6),
  };
  // Traffic waits for this loop, and the agent runs without the optimizing compiler, so it avoids spreads.
  const moved: Route[] = [];
  for (const [index, route] of routes.entries()) {
    const target = targets[index];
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
  // A node that holds the segment's own tunnel address has no route to it.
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

const MESH: Path = { link: "mesh" };
