/**
 * Plans the MTU of the mesh link, of its routes and of the pod bridge.
 *
 * The link and the pods follow the default route, unless the routes to all other segments are smaller. A small
 * route to one endpoint lowers only the routes to that peer, so one laptop or odd node cannot shrink the rest.
 * So does a limit beyond the host's own routes, whether assumed or discovered: a running pod cannot follow a
 * change, and pods with different MTUs on one bridge lose each other's large datagrams.
 */
import {
  type Address,
  containsAddress,
  containsPrefix,
  createPrefixIndex,
  type Family,
  isPublic,
  networkOf,
} from "../../ip/index.ts";
import type { Endpoint, PeerConfig } from "../../wireguard/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { MeshLink, Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import type { OwnHost, PathMtu, PlanInput } from "../options.ts";
import { hostProblem, type Problem } from "../problems.ts";
import { compareBytes } from "../topology/order.ts";
import type { Relay } from "../topology/relays.ts";
import { segmentName } from "../topology/segments.ts";
import type { Topology } from "../topology/topology.ts";
import type { Vicinity } from "./vicinity.ts";

/** The outer IP header, UDP (8) and WireGuard (32), by the family of the endpoint. */
const OVERHEAD = { 4: 60, 6: 80 } as const;

/** WireGuard pads a packet to a multiple of this, but not beyond the MTU of its link. */
export const PADDING = 16;

/**
 * Linux removes IPv6 from a link below 1280 (RFC 8200, section 5), and every IPv4 host accepts 576 (RFC 791).
 * Where these do not fit, WireGuard's own packets are fragmented instead.
 */
export const MIN_MTU = { 4: 576, 6: 1280 } as const;

/**
 * wireguard-go sends batches of up to 65,507 bytes. With packets of this size, which fit a path of 1460 bytes, a full
 * batch and its headers exceed the kernel's GSO limit of 64 KiB. The kernel then splits every batch in software
 * (`gso_features_check` in net/core/dev.c), which costs up to 60 % of the throughput.
 */
const SLOW_SIZE = 1392;

/** Also what the internet carries, even between clouds whose links have jumbo frames. */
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
      (most, path, at) => Math.max(most, limitOf(path?.mtu ?? Infinity, addresses[at]?.family ?? 6, own.mtu)),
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
  { leader: isLeader, relays }: Pick<Topology, "leader" | "relays"> = { leader: mesh?.up === true },
): FittedRoutes {
  if (mesh === undefined) return { routes, problems: [] };
  const { limits, messages } = peerLimits(mesh, own, relays?.usable);
  const problems = [...(isLeader ? [] : smallLocation(own)), ...messages].map((message) =>
    hostProblem(hostname, "underlay-mtu-too-small", message),
  );
  if (limits.size === 0) return { routes, problems };

  // A tunnel address otherwise has only the connected route of the subnet, which all peers share.
  const subnets = mesh.addresses.map(networkOf);
  const routed = new Set(
    routes.flatMap(({ table, metric, destination }) =>
      table === MAIN_TABLE && metric === 0 ? destination.text : [],
    ),
  );
  const tunnelRoutes = [...limits.keys()]
    .flatMap(({ allowedIPs }) => allowedIPs)
    .filter((prefix) => !routed.has(prefix.text) && subnets.some((subnet) => containsPrefix(subnet, prefix)))
    .map(
      (destination): Route => ({ kind: "unicast", destination, link: "mesh", table: MAIN_TABLE, metric: 0 }),
    );
  // A route may be one part of an allowed IP, so it gets its peer as a packet does: by the longest match.
  const owners = createPrefixIndex(
    mesh.device.peers.flatMap((peer) => peer.allowedIPs.map((prefix) => [prefix, peer] as const)),
  );
  const fitted = [...routes, ...tunnelRoutes].map((route) => {
    const peer = route.link === "mesh" ? owners.covering(route.destination)[0]?.[1] : undefined;
    const mtu = Math.max((peer && limits.get(peer)) ?? mesh.mtu, MIN_MTU[route.destination.family]);
    return mtu < mesh.mtu ? { ...route, mtu: routeMtu(mtu, mesh.mtu) } : route;
  });
  return { routes: fitted, problems };
}

/** The MTU to set on a tunnel's routes: its limit, or the next smaller size if that avoids `SLOW_SIZE`. */
export function routeMtu(limit: number, linkMtu: number): number {
  const padded = Math.min(Math.ceil(limit / PADDING) * PADDING, linkMtu);
  return limit < linkMtu && padded === SLOW_SIZE ? SLOW_SIZE - PADDING : limit;
}

/** The peers whose path is too small for the link, and what to report about those below 1280. */
function peerLimits(
  { device, mtu }: MeshLink,
  { learned, pathMtus, discoveredMtus }: OwnHost,
  relays: readonly Relay[] = [],
) {
  const limits = new Map<PeerConfig, number>();
  const messages = new Set<string>();
  const lower = (peer: PeerConfig, limit: number) => {
    if (limit < (limits.get(peer) ?? mtu)) limits.set(peer, limit);
  };
  // IPv4 works with smaller packets. A tunnel that is already limited to less has been reported.
  const reportForIPv6 = (peer: PeerConfig, limit: number, kind: string) => {
    const ipv6 = peer.allowedIPs.find(({ family }) => family === 6);
    if (ipv6 && limit < MIN_MTU[6] && (limits.get(peer) ?? mtu) >= MIN_MTU[6])
      messages.add(
        `the ${kind} to ${ipv6.text} carries packets of ${limit} bytes, but IPv6 needs ${MIN_MTU[6]}`,
      );
  };
  // WireGuard may have learned another endpoint than the planned one. Use the lower MTU of the two routes.
  const actual = new Map(learned.map(({ publicKey, endpoint }) => [publicKey, endpoint.address]));
  const tunnels = (pathMtus ? device.peers : []).flatMap((peer) =>
    endpointsOf(peer.endpoint?.address, actual.get(peer.publicKey)).map((address) => ({ peer, address })),
  );
  const paths = pathMtus?.(tunnels.map(({ address }) => address)) ?? [];
  for (const [index, { peer, address }] of tunnels.entries()) {
    const path = paths[index];
    const limit = configuredMtu(path, address, mtu);
    lower(peer, limit);
    if (path && limit < Math.min(mtu, MIN_MTU[6])) messages.add(tooSmall(path, address.family));
  }
  for (const peer of discoveredMtus?.size ? device.peers : []) {
    const limit = peer.allowedIPs.reduce(
      (least, { text }) => Math.min(least, discoveredMtus?.get(text) ?? mtu),
      mtu,
    );
    reportForIPv6(peer, limit, "tunnel");
    lower(peer, limit);
  }
  // A relayed tunnel's packets must fit into the tunnel to its relay.
  for (const { publicKey, block } of relays) {
    const carrier = device.peers.find((peer) => peer.publicKey === publicKey);
    const room = routeMtu((carrier && limits.get(carrier)) ?? mtu, mtu);
    const limit = innerMtu(room, block.family, mtu);
    for (const peer of device.peers) {
      if (!peer.endpoint || !containsAddress(block, peer.endpoint.address)) continue;
      if (room >= MIN_MTU[6]) reportForIPv6(peer, limit, "relayed tunnel");
      lower(peer, limit);
    }
  }
  return { limits, messages };
}

function endpointsOf(planned: Address | undefined, learned: Address | undefined): Address[] {
  return [planned, learned?.text === planned?.text ? undefined : learned].filter((one) => one !== undefined);
}

/** The MTU to expect of the whole path to an endpoint, from its first hop. */
export function expectedPathMtu(path: PathMtu | undefined, endpoint: Address): number {
  const mtu = path?.mtu ?? Number.POSITIVE_INFINITY;
  return isPublic(endpoint) && !path?.isExplicit ? Math.min(mtu, ETHERNET_MTU) : mtu;
}

/** The largest packet, up to the link's MTU, that the host's routes allow in a tunnel to this endpoint. */
export function configuredMtu(path: PathMtu | undefined, endpoint: Address, linkMtu: number): number {
  return limitOf(expectedPathMtu(path, endpoint), endpoint.family, linkMtu);
}

function limitOf(pathMtu: number, family: Family, linkMtu: number): number {
  const mtu = innerMtu(pathMtu, family, linkMtu);
  // Prefer what `autoMtu` gives a node on such a link, so that both ends of the path use the same value.
  return mtu === linkMtu ? mtu : Math.min(mtu, autoMtu(pathMtu));
}

/** The largest packet, up to the link's MTU, that fits a path of this family after padding. */
export function innerMtu(pathMtu: number, family: Family, linkMtu: number): number {
  const room = pathMtu - OVERHEAD[family];
  return room >= linkMtu ? linkMtu : Math.floor(room / PADDING) * PADDING;
}

function tooSmall({ link, mtu }: PathMtu, family: Family): string {
  const needed = MIN_MTU[6] + OVERHEAD[family];
  return `a route to an endpoint over ${link} has an MTU of ${mtu}, but ${MIN_MTU[6]}-byte packets in WireGuard need ${needed}`;
}

/** The packets of a follower or standby cross the location's network. */
function smallLocation({ location, pathMtus }: OwnHost): string[] {
  if (pathMtus === undefined || location === undefined || location.mtu >= MIN_MTU[6]) return [];
  return [`the link to this host's location has an MTU of ${location.mtu}, which is below ${MIN_MTU[6]}`];
}
