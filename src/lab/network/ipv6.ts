/** What public IPv6 addresses add to routers and links: single addresses, and next hops that are on the link. Lines of `ip -batch`, and rules. Pure. */

import { type PlacedHost, reachesBy } from "../scenario/addressing.ts";
import type { Place } from "../scenario/scenario.ts";
import { GATEWAY6, ROUTER6 } from "./internet.ts";

/** The IPv6 side of an uplink. */
export interface Uplink6 {
  readonly addresses: readonly string[];
  /** `far`: they are the far end's own. `behind`: it is a router that leads to them. */
  readonly at: "far" | "behind";
}

/** Addresses are of use at once: everything here has each of them once. */
const AT_ONCE = "nodad";

/** Of the internet's or a router's end of a link: next hop for who is at the other end, and the way to these addresses. */
export function towards(link: string, { addresses, at }: Uplink6): string[] {
  const via = at === "behind" ? ` via ${ROUTER6}` : "";
  return [
    `addr replace ${GATEWAY6}/64 dev ${link} ${AT_ONCE}`,
    ...addresses.map((address) => `route replace ${address}/128${via} dev ${link}`),
  ];
}

/** Of a host's or router's end of a link: what it is reached by, and the way to the internet. */
export function outwards(link: string, { addresses, at }: Uplink6): string[] {
  const own = at === "behind" ? [`${ROUTER6}/64`] : addresses.map((address) => `${address}/128`);
  return [
    ...own.map((address) => `addr replace ${address} dev ${link} ${AT_ONCE}`),
    `route replace default via ${GATEWAY6} dev ${link}`,
  ];
}

/** The public addresses of hosts that the router of a place leads to; undefined where there are none. */
export function behindRouter(place: Place, hosts: readonly PlacedHost[]): Uplink6 | undefined {
  const behind = hosts.filter((host) => host.place === place && reachesBy(host) === "router");
  const addresses = behind.flatMap((host) => host.publicAddress6 ?? []);
  return addresses.length === 0 ? undefined : { addresses, at: "behind" };
}

/** A host's own address, where it stands on this kind of link. */
export function ownOf(host: PlacedHost, link: "uplink" | "router"): Uplink6 | undefined {
  const { publicAddress6 } = host;
  if (publicAddress6 === undefined || reachesBy(host) !== link) return undefined;
  return { addresses: [publicAddress6], at: "far" };
}

/** What home routers do with IPv6 (RFC 6092): nothing is translated, and nothing new comes in from the uplink. Text for `nft -f`. */
export const STATEFUL_RULES6 = `table ip6 router {
  chain forward {
    type filter hook forward priority filter;
    ct state established,related accept
    iifname "wan" drop
  }
}
`;
