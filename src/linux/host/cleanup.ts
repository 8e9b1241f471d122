/** Removes everything that kg created on a host, and nothing else. */
import { finish, IPIP_LINK, type Route, VXLAN_LINK } from "../../mesh/index.ts";
import type { ApplyFailure, DeviceDriver, FirewallDriver, LinkNames, Removal } from "../drivers.ts";
import { failureOf } from "../failures.ts";
import { listAddresses, removeAddressRequest } from "../links/addresses.ts";
import { setHostAddresses } from "../links/host-addresses.ts";
import { removeLinkRequest } from "../links/links.ts";
import { LinksByRole } from "../links/roles.ts";
import { removeVxlan } from "../links/vxlan.ts";
import { isNetlinkError, type NetlinkSocket } from "../netlink/index.ts";
import { formatRoute, readOwnRoutes, removeRoutes } from "../routes/routes.ts";
import { formatRule, readOwnRules, removeRules } from "../routes/rules.ts";

export interface CleanupDependencies {
  readonly socket: NetlinkSocket;
  readonly links: LinkNames;
  readonly device: DeviceDriver;
  readonly firewall: FirewallDriver;
}

/**
 * Removes the firewall last, so that pod traffic cannot leave unencrypted while its routes still exist. A
 * failed step does not stop the others.
 */
export async function removeEverything(host: CleanupDependencies): Promise<Removal> {
  const failures: ApplyFailure[] = [];
  async function attempt<T>(
    part: ApplyFailure["part"],
    subject: string,
    step: () => Promise<readonly T[]> | T[],
  ): Promise<readonly T[]> {
    try {
      return await step();
    } catch (error) {
      failures.push(failureOf(part, subject, error));
      return [];
    }
  }

  // List the routes first, so that those that disappear with their link are reported as removed too.
  const routes = await attempt("route", "own routes", () => listRoutes(host));
  const removed = [
    ...(await attempt("mesh", "mesh link", () => host.device.remove())),
    ...(await attempt("tunnel", IPIP_LINK, () => removeTunnel(host))),
    ...(await attempt("vxlan", VXLAN_LINK, () => removeVxlan(host.socket))),
    ...(await attempt("route", "own routes", () => removeOwnRoutes(host, routes, failures))),
    ...(await attempt("rule", "own rules", () => removeOwnRules(host, failures))),
    ...(await attempt("mesh", "addresses", () => removeMeshAddresses(host, failures))),
    ...(await attempt("address", "own addresses", () => removeHostAddresses(host, failures))),
    ...(await attempt("firewall", "table", () => host.firewall.remove())),
  ];
  return { removed, failures };
}

interface NamedRoute {
  readonly route: Route;
  readonly text: string;
}

function listRoutes(host: CleanupDependencies): NamedRoute[] {
  const links = LinksByRole.read(host.socket, host.links);
  return finish(readOwnRoutes(host.socket, links)).map((route) => {
    const name = route.link === undefined ? undefined : links.get(route.link)?.name;
    return { route, text: `route ${formatRoute(route, name)}` };
  });
}

function removeTunnel({ socket, links }: CleanupDependencies): string[] {
  const link = LinksByRole.read(socket, links).owned("tunnel");
  if (link === undefined) return [];
  socket.request(removeLinkRequest(link));
  return [`IPIP link ${link.name}`];
}

function removeOwnRoutes(
  host: CleanupDependencies,
  named: readonly NamedRoute[],
  failures: ApplyFailure[],
): string[] {
  const links = LinksByRole.read(host.socket, host.links);
  const routes = named.map(({ route }) => route);
  failures.push(...removeRoutes(host.socket, links, routes));
  const remaining = new Set(finish(readOwnRoutes(host.socket, links)).map((route) => route.destination.text));
  return named.filter(({ route }) => !remaining.has(route.destination.text)).map(({ text }) => text);
}

function removeHostAddresses({ socket, links }: CleanupDependencies, failures: ApplyFailure[]): string[] {
  const result = setHostAddresses(socket, [], LinksByRole.read(socket, links));
  failures.push(...result.failures);
  return result.removed;
}

function removeOwnRules({ socket, links }: CleanupDependencies, failures: ApplyFailure[]): string[] {
  const rules = readOwnRules(socket, links);
  const failed = removeRules(socket, links, rules);
  failures.push(...failed);
  return rules
    .map((rule) => formatRule(rule, (role) => links.nameOf(role)))
    .filter((text) => !failed.some((failure) => failure.subject === text))
    .map((text) => `rule ${text}`);
}

/**
 * Clears a mesh link that remains because kg did not create it. All but its link-local addresses are kg's.
 */
async function removeMeshAddresses(host: CleanupDependencies, failures: ApplyFailure[]): Promise<string[]> {
  // A link that still has a key, or is not a WireGuard device, belongs to another program.
  const device = await host.device.read().catch(() => undefined);
  if (device === undefined || device.privateKey !== undefined) return [];
  const { socket, links } = host;
  const link = LinksByRole.read(socket, links).get("mesh");
  if (link === undefined) return [];
  const own = listAddresses(socket).filter((address) => address.link === link.index && !address.linkLocal);
  const results = socket.batch(own.map(({ cidr }) => removeAddressRequest(link, cidr)));
  return own.flatMap(({ cidr }, index) => {
    const error = results[index]?.error;
    // Removing a primary address also removes its secondaries.
    if (error === undefined || isNetlinkError(error, "EADDRNOTAVAIL"))
      return [`address ${cidr.text} of link ${link.name}`];
    failures.push(failureOf("mesh", link.name, error));
    return [];
  });
}
