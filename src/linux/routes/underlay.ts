/** Finds the next hop that the host would use for a destination if kg had no routes. See `Route.kind`. */
import { createPrefixIndex, type Prefix, type PrefixIndex } from "../../ip/index.ts";
import { MAIN_TABLE, ROUTE_PROTOCOL } from "../../mesh/index.ts";
import type { NetlinkSocket } from "../netlink/index.ts";
import { type KernelRoute, kernelMetric, listRoutes, type RouteSpec } from "./codec.ts";

export type UnderlayHop = Pick<RouteSpec, "kind" | "link" | "gateway" | "source" | "mtu">;

/** Falling through to the main table would send the packets into the mesh. */
const NO_ROUTE: UnderlayHop = { kind: "unreachable" };

/**
 * Returns a lookup that lists a family's main table when it is first needed. The kernel cannot do the lookup,
 * because kg's own route would win. The lookup throws NetlinkError.
 * @param meshLink the index of the WireGuard link
 */
export function underlayHops(
  socket: NetlinkSocket,
  meshLink: number | undefined,
): (destination: Prefix) => UnderlayHop {
  const tables: Partial<Record<Prefix["family"], PrefixIndex<KernelRoute>>> = {};
  return (destination) => {
    const { family } = destination;
    tables[family] ??= createPrefixIndex(
      listRoutes(socket, { family, table: MAIN_TABLE, exceptProtocol: ROUTE_PROTOCOL })
        .filter(({ dead, link }) => !dead && (link === undefined || link !== meshLink))
        .map((route) => [route.destination, route] as const),
    );
    const [best] = tables[family]
      .covering(destination)
      .map(([, route]) => route)
      .sort((a, b) => b.destination.length - a.destination.length || kernelMetric(a) - kernelMetric(b));
    if (best?.kind !== "unicast") return NO_ROUTE;
    const { link, gateway } = best.firstHop ?? best;
    return link === undefined
      ? NO_ROUTE
      : { kind: "unicast", link, gateway, source: best.source, mtu: best.mtu };
  };
}

export function usesHop(route: KernelRoute, hop: UnderlayHop): boolean {
  return (
    route.kind === hop.kind &&
    route.link === hop.link &&
    route.mtu === hop.mtu &&
    route.gateway?.text === hop.gateway?.text &&
    route.source?.text === hop.source?.text
  );
}
