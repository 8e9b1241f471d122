/** The routes of the internet, as lines of `ip -batch`: one to every public address, and those that let only shorter packets pass. Pure. */

import type { LinkPlan } from "../scenario/blueprint.ts";
import { towards } from "./ipv6.ts";

/** How long IPv4 packets may be that pass the internet to and from an uplink. */
export interface PathMtu {
  readonly bytes: number;
  /** Number of the routing table for packets from it. */
  readonly table: number;
}

/**
 * A router looks at the route by which a packet leaves. So packets to an uplink take a route with the length, and packets from it a table
 * of routes that all have it. Run again it puts back what was lost with a cable.
 * @param uplinks those whose cables are plugged in
 * @param mtus by the name of who has the uplink
 */
export function internetRoutes(uplinks: readonly LinkPlan[], mtus: ReadonlyMap<string, PathMtu>): string[] {
  return uplinks.flatMap(({ near, addresses, ipv6 }) => [
    ...(ipv6 === undefined ? [] : towards(near.link, ipv6)),
    ...addresses.flatMap((address) => {
      const route = `route replace ${address}/32 dev ${near.link}`;
      const own = mtus.get(near.link);
      const others = [...mtus].filter(([name]) => name !== near.link);
      return [
        own === undefined ? route : `${route} mtu ${own.bytes}`,
        ...others.map(([, { bytes, table }]) => `${route} mtu ${bytes} table ${table}`),
      ];
    }),
  ]);
}
