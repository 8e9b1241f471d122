/** Addresses and routes of the simulated internet and its uplinks. Commands are lines for `ip -batch`. */
import {
  internetAccess,
  internetAddresses6,
  type ResolvedHost,
  reachesInternet,
} from "../scenario/addressing.ts";
import { familyOf, type SiteSpec } from "../scenario/scenario.ts";

/**
 * The IPv6 default gateway. Every router link carries it, because neighbour discovery does not answer for the
 * addresses of other links.
 */
const GATEWAY6 = "fe80::1";

/** The uplink address of a site's router, which is the next hop to the IPv6 hosts behind it. */
const ROUTER6 = "fe80::2";

/** Limits the size of IPv4 packets that cross the internet to or from one uplink. */
export interface PathMtu {
  readonly bytes: number;
  /** The routing table for packets that arrive from the uplink. */
  readonly table: number;
}

/** The link between the internet, at its near end, and a host or a site's router. */
interface Uplink {
  readonly near: { readonly link: string };
  readonly addresses: readonly string[];
  readonly ipv6?: Uplink6 | undefined;
}

/**
 * Routes every public address to its uplink. The commands are idempotent, and restore routes that were lost
 * when a link went down.
 *
 * A router enforces only the MTU of the outgoing route. So a path MTU goes on the route to the uplink, and on
 * all routes of a separate table for packets from the uplink.
 * @param uplinks only those that are up
 * @param mtus by name of the host or site that has the uplink
 */
export function internetRoutes(uplinks: readonly Uplink[], mtus: ReadonlyMap<string, PathMtu>): string[] {
  return uplinks.flatMap(({ near, addresses, ipv6 }) => [
    ...(ipv6 === undefined ? [] : upstreamIpv6Commands(near.link, ipv6)),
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

/** The public IPv6 addresses that a link leads to. */
export interface Uplink6 {
  readonly addresses: readonly string[];
  /** `far`: the downstream end has the addresses. `behind`: the downstream end routes to them. */
  readonly at: "far" | "behind";
}

/** Skips duplicate address detection, so that addresses are usable at once. The lab has no duplicates. */
const NO_DAD = "nodad";

/** @param address of either family, with its prefix length */
export function addressCommand(address: string, link: string): string {
  return `addr replace ${address} dev ${link}${familyOf(address) === "IPv6" ? ` ${NO_DAD}` : ""}`;
}

/** Configures IPv6 on the upstream end of a link: the gateway address, and downstream routes. */
export function upstreamIpv6Commands(link: string, { addresses, at }: Uplink6): string[] {
  const via = at === "behind" ? ` via ${ROUTER6}` : "";
  return [
    `addr replace ${GATEWAY6}/64 dev ${link} ${NO_DAD}`,
    ...addresses.map((address) => `route replace ${address}/128${via} dev ${link}`),
  ];
}

/** Configures IPv6 on the downstream end of a link: its addresses, and the default route. */
export function downstreamIpv6Commands(link: string, { addresses, at }: Uplink6): string[] {
  const own = at === "behind" ? [`${ROUTER6}/64`] : addresses.map((address) => `${address}/128`);
  return [
    ...own.map((address) => `addr replace ${address} dev ${link} ${NO_DAD}`),
    `route replace default via ${GATEWAY6} dev ${link}`,
  ];
}

/** The public IPv6 addresses behind a site's router, if there are any. */
export function ipv6BehindRouter(site: SiteSpec, hosts: readonly ResolvedHost[]): Uplink6 | undefined {
  const behind = hosts.filter((host) => host.site === site && internetAccess(host) === "router");
  const addresses = behind.flatMap((host) => internetAddresses6(host));
  return addresses.length === 0 ? undefined : { addresses, at: "behind" };
}

/** A host's public IPv6 address outside its LAN, if the host reaches the internet through this kind of link. */
export function hostIpv6(host: ResolvedHost, link: "uplink" | "router"): Uplink6 | undefined {
  const { publicAddress6 } = host;
  if (!reachesInternet(host, 6) || internetAccess(host) !== link) return undefined;
  return { addresses: publicAddress6 === undefined ? [] : [publicAddress6], at: "far" };
}

/** The IPv6 firewall of a home router, for `nft -f`: no NAT, and no inbound connections (RFC 6092). */
export const IPV6_FIREWALL_RULES = `table ip6 router {
  chain forward {
    type filter hook forward priority filter;
    ct state established,related accept
    iifname "wan" drop
  }
}
`;
