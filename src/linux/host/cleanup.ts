/** Removes everything that kg created on a host, and nothing else. */

import type { ApplyFailure, DeviceDriver, FirewallDriver, LinkNames, Removal } from "../drivers.ts";
import { failureOf } from "../failures.ts";
import { listAddresses, removeAddressRequest } from "../links/addresses.ts";
import { removeLinkRequest } from "../links/links.ts";
import { LinksByRole } from "../links/roles.ts";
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
export async function removeEverything(dependencies: CleanupDependencies): Promise<Removal> {
  const removed: string[] = [];
  const failures: ApplyFailure[] = [];
  const routes = listRoutes(dependencies, failures);
  await attempt("mesh", "mesh link", failures, async () => {
    removed.push(...(await dependencies.device.remove()));
  });
  removed.push(...removeTunnel(dependencies, failures));
  removed.push(...removeOwnRoutes(dependencies, routes, failures));
  removed.push(...removeOwnRules(dependencies, failures));
  // An externally created link remains, so remove kg's addresses from it. If it still has a key or is not a
  // WireGuard device, it belongs to another program, and so do its addresses.
  const remaining = await dependencies.device.read().catch(() => undefined);
  if (remaining !== undefined && remaining.privateKey === undefined)
    removed.push(...removeMeshAddresses(dependencies, failures));
  await attempt("firewall", "table", failures, async () => {
    removed.push(...(await dependencies.firewall.remove()));
  });
  return { removed, failures };
}

interface NamedRoute {
  readonly route: ReturnType<typeof readOwnRoutes>[number];
  readonly text: string;
}

function listRoutes(dependencies: CleanupDependencies, failures: ApplyFailure[]): NamedRoute[] {
  try {
    const links = LinksByRole.read(dependencies.socket, dependencies.links);
    return readOwnRoutes(dependencies.socket, links).map((route) => {
      const name = route.link === undefined ? undefined : links.get(route.link)?.name;
      return { route, text: `route ${formatRoute(route, name)}` };
    });
  } catch (error) {
    failures.push(failureOf("route", "own routes", error));
    return [];
  }
}

function removeTunnel({ socket, links }: CleanupDependencies, failures: ApplyFailure[]): string[] {
  try {
    const link = LinksByRole.read(socket, links).get("tunnel");
    if (link === undefined) return [];
    socket.request(removeLinkRequest(link));
    return [`IPIP link ${link.name}`];
  } catch (error) {
    failures.push(failureOf("tunnel", links.nameOf("tunnel") ?? "tunnel", error));
    return [];
  }
}

/** Routes that disappeared with the mesh link are reported as removed too. */
function removeOwnRoutes(
  dependencies: CleanupDependencies,
  routes: readonly NamedRoute[],
  failures: ApplyFailure[],
): string[] {
  try {
    const links = LinksByRole.read(dependencies.socket, dependencies.links);
    failures.push(
      ...removeRoutes(
        dependencies.socket,
        links,
        routes.map(({ route }) => route),
      ),
    );
    const remaining = new Set(
      readOwnRoutes(dependencies.socket, links).map((route) => route.destination.text),
    );
    return routes.filter(({ route }) => !remaining.has(route.destination.text)).map(({ text }) => text);
  } catch (error) {
    failures.push(failureOf("route", "own routes", error));
    return [];
  }
}

function removeOwnRules(dependencies: CleanupDependencies, failures: ApplyFailure[]): string[] {
  try {
    const rules = readOwnRules(dependencies.socket, dependencies.links);
    const failed = removeRules(dependencies.socket, dependencies.links, rules);
    failures.push(...failed);
    const nameOf = (role: Parameters<LinkNames["nameOf"]>[0]) => dependencies.links.nameOf(role);
    return rules
      .map((rule) => formatRule(rule, nameOf))
      .filter((text) => !failed.some((failure) => failure.subject === text))
      .map((text) => `rule ${text}`);
  } catch (error) {
    failures.push(failureOf("rule", "own rules", error));
    return [];
  }
}

/** Every address on the mesh link is kg's, except for link-local ones. */
function removeMeshAddresses({ socket, links }: CleanupDependencies, failures: ApplyFailure[]): string[] {
  try {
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
  } catch (error) {
    failures.push(failureOf("mesh", "addresses", error));
    return [];
  }
}

async function attempt(
  part: ApplyFailure["part"],
  subject: string,
  failures: ApplyFailure[],
  action: () => Promise<void>,
): Promise<void> {
  try {
    await action();
  } catch (error) {
    failures.push(failureOf(part, subject, error));
  }
}
