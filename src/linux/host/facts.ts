/** Reads the inputs that kg does not own: links, addresses, and the routing of other programs. */
import { readFile } from "node:fs/promises";
import { MAIN_TABLE } from "../../mesh/index.ts";
import type { HostFacts, LinkFact, LinkNames } from "../drivers.ts";
import { type LinkAddress, listAddresses } from "../links/addresses.ts";
import { isHostAddress } from "../links/host-addresses.ts";
import { type Link, listLinks } from "../links/links.ts";
import type { NetlinkSocket } from "../netlink/index.ts";
import { type KernelRoute, kernelMetric } from "../routes/codec.ts";
import { listForeignRoutes, toForeignRoute } from "../routes/foreign.ts";
import { readForeignRules } from "../routes/rules.ts";

/** Throws NetlinkError. */
export function readFacts(socket: NetlinkSocket, names: LinkNames): HostFacts {
  const links = readLinks(socket);
  const linkNames = new Map(links.map(({ index, name }) => [index, name]));
  const routes = listForeignRoutes(socket);
  return {
    links,
    defaultRoute: findDefaultRoute(routes, links, names),
    foreign: {
      routes: routes.map((route) => toForeignRoute(route, linkNames)),
      rules: readForeignRules(socket, names),
    },
  };
}

/** Throws NetlinkError. */
export function readLinks(socket: NetlinkSocket): LinkFact[] {
  const addresses = listAddresses(socket);
  return listLinks(socket).map((link) => toFact(link, addresses));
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

/** Ignores the mesh link. Otherwise the derived MTU would shrink with every reconcile. */
function findDefaultRoute(
  routes: readonly KernelRoute[],
  links: readonly LinkFact[],
  names: LinkNames,
): HostFacts["defaultRoute"] {
  const candidates = routes
    .filter(({ table, destination }) => table === MAIN_TABLE && destination.length === 0)
    .sort((a, b) => a.family - b.family || kernelMetric(a) - kernelMetric(b));
  for (const { family, gateway, mtu, link: index } of candidates) {
    const link = links.find((each) => each.index === index);
    if (link !== undefined && names.roleOf(link.name) !== "mesh")
      return { link: link.name, mtu: Math.min(link.mtu, mtu ?? link.mtu), family, gateway };
  }
  return undefined;
}
