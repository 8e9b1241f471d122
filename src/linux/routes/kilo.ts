/** Reads the routes, rules and tunnel that Kilo may have left, and makes them kg's or releases them. */
import type { InterfaceAddress } from "../../ip/index.ts";
import {
  flannelRoute,
  isTunnelUnused,
  KILO_TUNNEL,
  type KiloCandidates,
  ROUTE_PROTOCOL,
  routeKey,
  type StaticRoute,
  type UnmarkedRule,
} from "../../mesh/index.ts";
import { listAddresses, removeAddressRequest } from "../links/addresses.ts";
import { findLink, type Link, listLinks, upRequest } from "../links/links.ts";
import {
  isNetlinkError,
  NETLINK_ROUTE,
  NetlinkSocket,
  NLM_F_CREATE,
  NLM_F_REPLACE,
} from "../netlink/index.ts";
import { addRouteRequest, isPlain, type KernelRoute, listAllRoutes, type RouteSpec } from "./codec.ts";
import { formatRoute } from "./routes.ts";
import { adoptRuleRequests, listUnmarkedRules } from "./rules.ts";

const RTPROT_KERNEL = 2;
/** What a route gets if its author names no protocol, as flannel does. */
const RTPROT_BOOT = 3;
const RTPROT_STATIC = 4;

/** Throws NetlinkError, like every function here. */
export function readKiloCandidates(): KiloCandidates {
  return withSocket((socket) => {
    const links = listLinks(socket);
    const names = new Map(links.map(({ index, name }) => [index, name]));
    const tunnel = links.find(({ name }) => name === KILO_TUNNEL);
    const routes = listAllRoutes(socket, { protocol: RTPROT_STATIC, selects: isPlain }).flatMap((route) => {
      const link = names.get(route.link ?? 0);
      const { destination, table, gateway, source, onlink, metric } = route;
      return link === undefined || metric !== 0 ? [] : { destination, table, link, gateway, source, onlink };
    });
    return {
      routes,
      rules: listUnmarkedRules(socket),
      tunnel: tunnel && { up: tunnel.up, addresses: addressesOf(socket, tunnel) },
      links: [...names.values()],
    };
  });
}

/**
 * Marks rules and routes as kg's, without changing where any packet goes. Rules come first, because Kilo's
 * routes help to recognise them.
 */
export function adoptKiloRouting(routes: readonly StaticRoute[], rules: readonly UnmarkedRule[]): void {
  withSocket((socket) => {
    for (const request of rules.flatMap(adoptRuleRequests)) {
      // An interrupted adoption may have added the copy already.
      const error = socket.batch([request])[0]?.error;
      if (error !== undefined && !isNetlinkError(error, "EEXIST")) throw error;
    }
    // An administrator may have put a route with the same key in front of Kilo's.
    replaceRoutes(socket, routes, ROUTE_PROTOCOL, (existing, { link, gateway }) => {
      const isSame = existing?.link === link && existing?.gateway?.text === gateway?.text;
      return existing?.protocol !== RTPROT_STATIC || !isSame;
    });
  });
}

/** Replaces Kilo's routes with those of flannel that they overwrote. Returns what was done. */
export function restoreFlannelRoutes(routes: readonly StaticRoute[]): string[] {
  // Kilo's route may have disappeared with the WireGuard link, or flannel may have replaced it already.
  const isForeign = (existing?: KernelRoute) => existing !== undefined && existing.protocol !== RTPROT_STATIC;
  return withSocket((socket) => replaceRoutes(socket, routes.map(flannelRoute), RTPROT_BOOT, isForeign)).map(
    ({ destination }) => `restored flannel's route to ${destination.text}`,
  );
}

/**
 * Sets `tunl0` down unless something else uses it, and removes Kilo's address. The link itself cannot be
 * deleted. Returns what was done, and whether the link is still up.
 */
export function releaseKiloTunnel(address: InterfaceAddress | undefined): { done: string[]; isUp: boolean } {
  return withSocket((socket) => {
    const link = findLink(socket, KILO_TUNNEL);
    if (link === undefined) return { done: [], isUp: false };
    const addresses = addressesOf(socket, link);
    const routes = listAllRoutes(socket, {}).filter(
      (route) => route.link === link.index && route.protocol !== RTPROT_KERNEL,
    );
    const isUnused = isTunnelUnused(addresses, address, routes.length);
    const done: string[] = [];
    if (isUnused && link.up) {
      socket.request(upRequest(link, false));
      done.push(`set ${link.name} down`);
    }
    // A link that loses its last address also loses its routes.
    const isRemovable = isUnused || addresses.length > 1;
    if (address !== undefined && isRemovable && addresses.some(({ text }) => text === address.text)) {
      socket.request(removeAddressRequest(link, address));
      done.push(`removed address ${address.text} of link ${link.name}`);
    }
    return { done, isUp: link.up && !isUnused };
  });
}

export function formatStaticRoute(route: StaticRoute): string {
  return formatRoute({ ...route, kind: "unicast", link: undefined, metric: 0 }, route.link);
}

/**
 * Writes each route unless `isBlockedBy` the existing one that the kernel would replace, which is the first
 * with its key. Returns the written routes, or throws the first error after trying all.
 */
function replaceRoutes(
  socket: NetlinkSocket,
  routes: readonly StaticRoute[],
  protocol: number,
  isBlockedBy: (existing: KernelRoute | undefined, route: RouteSpec) => boolean,
): RouteSpec[] {
  if (routes.length === 0) return [];
  const indexes = new Map(listLinks(socket).map(({ index, name }) => [name, index]));
  const first = new Map(
    listAllRoutes(socket, {})
      .reverse()
      .map((route) => [routeKey(route), route]),
  );
  const specs = routes
    .map(
      (route): RouteSpec => ({
        ...route,
        kind: "unicast",
        link: indexes.get(route.link),
        metric: 0,
        protocol,
      }),
    )
    .filter((spec) => !isBlockedBy(first.get(routeKey(spec)), spec));
  const requests = specs.map((spec) =>
    addRouteRequest(spec, NLM_F_CREATE | NLM_F_REPLACE, `replace Kilo's route to ${spec.destination.text}`),
  );
  const error = socket.batch(requests).find((result) => result.error !== undefined)?.error;
  if (error !== undefined) throw error;
  return specs;
}

function addressesOf(socket: NetlinkSocket, link: Link): InterfaceAddress[] {
  return listAddresses(socket)
    .filter((address) => address.link === link.index && !address.linkLocal)
    .map(({ cidr }) => cidr);
}

function withSocket<Result>(use: (socket: NetlinkSocket) => Result): Result {
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE });
  try {
    return use(socket);
  } finally {
    socket.close();
  }
}
