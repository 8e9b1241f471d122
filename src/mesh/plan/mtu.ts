/**
 * Plans the MTU of the mesh link, of its routes and of the pod bridge.
 *
 * The link and the pods follow the default route, unless the routes to all other segments are smaller. A small
 * route to one endpoint lowers only the routes to that peer, so one laptop or odd node cannot shrink the rest.
 */
import { type Address, containsPrefix, type Family, isPublic, networkOf } from "../../ip/index.ts";
import type { Endpoint } from "../../wireguard/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { MeshLink, Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import type { OwnHost, PathMtu, PlanInput } from "../options.ts";
import type { Problem } from "../problems.ts";
import { compareBytes } from "../topology/order.ts";
import { segmentName } from "../topology/segments.ts";
import type { Vicinity } from "./vicinity.ts";

/** The outer IP header, UDP (8) and WireGuard (32), by the family of the endpoint. */
const OVERHEAD = { 4: 60, 6: 80 } as const;

/** WireGuard pads a packet to a multiple of this, but not beyond the MTU of its link. */
const PADDING = 16;

/**
 * Linux removes IPv6 from a link below 1280 (RFC 8200, section 5), and every IPv4 host accepts 576 (RFC 791).
 * Where these do not fit, WireGuard's own packets are fragmented instead.
 */
const MIN_MTU = { 4: 576, 6: 1280 } as const;

const ETHERNET_MTU = 1500;

/** A path that this many segments share is the usual one. A sample keeps followers' lookups few. */
const MAX_SAMPLED_SEGMENTS = 32;

/** The MTU that the default route allows. It leaves room for an endpoint of either family. */
export function autoMtu(defaultRouteMtu: number = ETHERNET_MTU): number {
  return Math.max(MIN_MTU[6], defaultRouteMtu - OVERHEAD[6]);
}

/**
 * The MTU of the mesh link and of new pods: the largest that a route to another segment or to a Peer with a
 * fixed endpoint allows. It uses the announcements of all Nodes, ready or not, so that it does not change when
 * a node fails, a leader changes or an endpoint roams.
 */
export function linkMtu(
  { nodes, peers }: MeshFacts,
  vicinity: Vicinity,
  { own, options }: PlanInput,
): number {
  if (own.pathMtus === undefined) return own.mtu;
  const bySegment = new Map<string, NodeFacts>();
  for (const node of nodes) {
    if (node.endpoints.length === 0 || !vicinity.isRemote(node)) continue;
    const name = segmentName(node, options.granularity);
    const other = bySegment.get(name);
    if (other === undefined || isLikelierLeader(node, other)) bySegment.set(name, node);
  }
  const sample = [...bySegment.keys()].sort().slice(0, MAX_SAMPLED_SEGMENTS);
  const ofNodes = sample.flatMap((name) => addressOf(bySegment.get(name)?.endpoints[0]) ?? []);
  if (ofNodes.length === 0 || ofNodes.length < sample.length) return own.mtu;
  const { pathMtus } = own;
  const largest = (addresses: readonly Address[]) =>
    pathMtus(addresses).reduce(
      (most, path, at) => Math.max(most, limitOf(path, addresses[at]?.family, own.mtu)),
      0,
    );
  const mtu = largest(ofNodes);
  if (mtu === own.mtu) return mtu;
  return Math.max(mtu, MIN_MTU[6], largest(peers.flatMap(({ endpoint }) => addressOf(endpoint) ?? [])));
}

function isLikelierLeader(node: NodeFacts, other: NodeFacts): boolean {
  const rank = ({ leader, endpoints }: NodeFacts) => {
    const address = addressOf(endpoints[0]);
    return (leader ? 2 : 0) + (address === undefined || isPublic(address) ? 1 : 0);
  };
  return (rank(other) - rank(node) || compareBytes(node.name, other.name)) < 0;
}

function addressOf(endpoint: Endpoint | undefined): Address | undefined {
  return endpoint?.kind === "address" ? endpoint.address : undefined;
}

/**
 * The agent cannot enter a running pod, and a veth silently drops what exceeds the MTU of its receiving end. So
 * the pods' links stay as they are, and the bridge must not send more than the smallest of them accepts.
 */
export function podBridgeMtu({ mtu, podBridge }: OwnHost): number | undefined {
  if (podBridge === undefined) return undefined;
  return Math.min(mtu, Math.max(podBridge.smallestPort, Math.min(podBridge.mtu, MIN_MTU[6])));
}

export interface FittedRoutes {
  readonly routes: readonly Route[];
  readonly problems: readonly Problem[];
}

/** Sets the MTU of the routes to each peer whose path is too small for the mesh link. */
export function fitRoutes(
  routes: readonly Route[],
  mesh: MeshLink | undefined,
  { hostname, own }: Pick<PlanInput, "hostname" | "own">,
  isLeader = mesh?.up,
): FittedRoutes {
  if (mesh === undefined || own.pathMtus === undefined) return { routes, problems: [] };
  // WireGuard may have learned another endpoint than the planned one. Use the lower MTU of the two routes.
  const learned = new Map(own.learned.map(({ publicKey, endpoint }) => [publicKey, endpoint.address]));
  const tunnels = mesh.device.peers.flatMap((peer) =>
    endpointsOf(peer.endpoint?.address, learned.get(peer.publicKey)).map((address) => ({ peer, address })),
  );
  const paths = own.pathMtus(tunnels.map(({ address }) => address));

  const limits = new Map<string, number>();
  const tunnelRoutes = new Map<string, Route>();
  const messages = new Set(isLeader ? [] : smallLocation(own));
  const subnets = mesh.addresses.map(networkOf);
  for (const [index, { peer, address }] of tunnels.entries()) {
    const path = paths[index];
    const limit = limitOf(path, address.family, mesh.mtu);
    if (path === undefined || limit === mesh.mtu) continue;
    if (limit < MIN_MTU[6]) messages.add(tooSmall(path, address.family));
    for (const destination of peer.allowedIPs) {
      limits.set(destination.text, Math.min(limit, limits.get(destination.text) ?? limit));
      // A tunnel address otherwise has only the connected route of the subnet, which all peers share.
      if (!subnets.some((subnet) => containsPrefix(subnet, destination))) continue;
      tunnelRoutes.set(destination.text, {
        kind: "unicast",
        destination,
        link: "mesh",
        table: MAIN_TABLE,
        metric: 0,
      });
    }
  }
  const object = { kind: "Host", name: hostname } as const;
  const problems = [...messages].map(
    (message): Problem => ({ object, reason: "underlay-mtu-too-small", message }),
  );
  if (limits.size === 0) return { routes, problems };

  for (const { table, metric, destination } of routes) {
    if (table === MAIN_TABLE && metric === 0) tunnelRoutes.delete(destination.text);
  }
  const fitted = [...routes, ...tunnelRoutes.values()].map((route) => {
    const limit = route.link === "mesh" ? limits.get(route.destination.text) : undefined;
    const mtu = Math.max(limit ?? mesh.mtu, MIN_MTU[route.destination.family]);
    return mtu < mesh.mtu ? { ...route, mtu } : route;
  });
  return { routes: fitted, problems };
}

function endpointsOf(planned: Address | undefined, learned: Address | undefined): Address[] {
  return [planned, learned?.text === planned?.text ? undefined : learned].filter((one) => one !== undefined);
}

/** The largest packet, up to the link's MTU, that fits the path after padding. */
function limitOf(path: PathMtu | undefined, family: Family | undefined, mtu: number): number {
  const room = (path?.mtu ?? Number.POSITIVE_INFINITY) - OVERHEAD[family ?? 6];
  if (room >= mtu) return mtu;
  // Prefer what `autoMtu` gives a node on such a link, so that both ends of the path use the same value.
  return Math.min(Math.floor(room / PADDING) * PADDING, autoMtu(path?.mtu));
}

function tooSmall({ link, mtu }: PathMtu, family: Family): string {
  const needed = MIN_MTU[6] + OVERHEAD[family];
  return `a route to an endpoint over ${link} has an MTU of ${mtu}, but ${MIN_MTU[6]}-byte packets in WireGuard need ${needed}`;
}

/** The packets of a follower or standby cross the location's network. */
function smallLocation({ location }: OwnHost): string[] {
  if (location === undefined || location.mtu >= MIN_MTU[6]) return [];
  return [`the link to this host's location has an MTU of ${location.mtu}, which is below ${MIN_MTU[6]}`];
}
