/** Reads the inputs for address discovery and MTU selection. */
import { readFile } from "node:fs/promises";
import { MAIN_TABLE, ROUTE_PROTOCOL } from "../../mesh/index.ts";
import type { HostFacts, LinkFact, LinkNames } from "../drivers.ts";
import { type LinkAddress, listAddresses } from "../links/addresses.ts";
import { isHostAddress } from "../links/host-addresses.ts";
import { type Link, listLinks } from "../links/links.ts";
import { isNetlinkError, type NetlinkSocket } from "../netlink/index.ts";
import { FAMILIES } from "../netlink/rtnetlink.ts";
import { type KernelRoute, listRoutes } from "../routes/codec.ts";

/** Reads links, addresses and the default route. Throws NetlinkError. */
export function readFacts(socket: NetlinkSocket, names: LinkNames): HostFacts {
  const addresses = listAddresses(socket);
  const links = listLinks(socket).map((link) => toFact(link, addresses));
  return { links, defaultRoute: findDefaultRoute(socket, links, names) };
}

/** Whether this network namespace forwards IPv4 packets. */
export async function forwardsPackets(): Promise<boolean> {
  return (await readFile("/proc/sys/net/ipv4/ip_forward", "utf8")).trim() !== "0";
}

function toFact(link: Link, addresses: readonly LinkAddress[]): LinkFact {
  const own = addresses.filter(
    (address) => address.link === link.index && !address.transient && !isHostAddress(address),
  );
  return { ...link, addresses: own.map((address) => address.cidr) };
}

/** Ignores kg's routes and the mesh link. Otherwise the derived MTU would shrink with every reconcile. */
function findDefaultRoute(
  socket: NetlinkSocket,
  links: readonly LinkFact[],
  names: LinkNames,
): HostFacts["defaultRoute"] {
  for (const family of FAMILIES) {
    const candidates = listDefaultRoutes(socket, family)
      .filter((route) => route.kind === "unicast" && !route.dead)
      .filter((route) => route.protocol !== ROUTE_PROTOCOL)
      .sort((a, b) => a.metric - b.metric)
      .flatMap((route) => {
        const link = links.find(({ index }) => index === route.link);
        return link
          ? [
              {
                link: link.name,
                mtu: Math.min(link.mtu, route.mtu ?? link.mtu),
                family,
                gateway: route.gateway,
              },
            ]
          : [];
      });
    const best = candidates.find(({ link }) => names.roleOf(link) !== "mesh");
    if (best !== undefined) return best;
  }
  return undefined;
}

function listDefaultRoutes(socket: NetlinkSocket, family: 4 | 6): KernelRoute[] {
  try {
    return listRoutes(socket, { family, table: MAIN_TABLE, length: 0 });
  } catch (error) {
    // The address family is disabled or has no routes.
    if (isNetlinkError(error, "ENOENT", "EAFNOSUPPORT", "EOPNOTSUPP")) return [];
    throw error;
  }
}
