/** Decides how the mesh lives beside the routes and policy rules of other programs. */
import {
  containsPrefix,
  isCatchAll,
  isLocal,
  overlaps,
  type Prefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import { MAIN_TABLE, POD_BRIDGE } from "../names.ts";
import type { ForeignRoute, ForeignRouting, ForeignRule, HostLink, OwnHost } from "../options.ts";

/**
 * Leaves out the routes that belong to the pod network, which change with every pod or node, and finds the
 * host's routed networks among the rest.
 * @param isManaged whether Kilomesh or the CNI manages this link
 */
export function describeForeignRouting(
  { routes, rules }: ForeignRouting,
  links: readonly HostLink[],
  isManaged: (link: string) => boolean,
): Pick<OwnHost, "foreign" | "routed"> {
  const podLinks = new Set([POD_BRIDGE, ...links.filter(isPodLink).map(({ name }) => name)]);
  const foreign = {
    routes: routes.filter(
      ({ destination, link = "" }) =>
        !podLinks.has(link) && !isManaged(link) && (isCatchAll(destination) || !isLocal(destination.base)),
    ),
    rules,
  };
  const routed = rules
    .filter((rule) => appliesToAll(rule) && !isShadowed(rule, rules))
    .flatMap((rule) => routesOf(rule, foreign))
    // VPN clients replace the default route with halves such as 0.0.0.0/1, which are no networks either.
    .filter(({ destination, link }) => link !== undefined && !isCatchAll(destination));
  return { foreign, routed: uniquePrefixes(routed.map(({ destination }) => destination)) };
}

/** Negative if the route wins against one of ours with the same prefix. Ours have the kernel's default metric. */
export function compareWithOwn({ destination, metric }: ForeignRoute): number {
  return metric - (destination.family === 4 ? 0 : 1024);
}

function isPodLink({ kind, addresses }: HostLink): boolean {
  return kind === "veth" && addresses.every(({ address }) => isLocal(address));
}

function appliesToAll({ from, inputLink, inputName, otherSelector }: ForeignRule): boolean {
  return [from, inputLink, inputName, otherSelector].every((selector) => selector === undefined);
}

/** Whether an earlier rule sends the same packets to the main table, so that the mesh's routes win. */
function isShadowed(rule: ForeignRule, rules: readonly ForeignRule[]): boolean {
  return (
    rule.table !== MAIN_TABLE &&
    rules
      .slice(0, rules.indexOf(rule))
      .some(
        (earlier) =>
          earlier.family === rule.family &&
          earlier.table === MAIN_TABLE &&
          appliesToAll(earlier) &&
          earlier.to === undefined &&
          !earlier.suppressLength,
      )
  );
}

/** The routes that the rule can select, each narrowed to the rule's destination. */
function routesOf(
  { family, table, to, suppressLength = -1 }: ForeignRule,
  { routes }: ForeignRouting,
): ForeignRoute[] {
  const narrowed = (destination: Prefix) => (to && containsPrefix(destination, to) ? to : destination);
  return routes
    .filter((route) => route.table === table && route.destination.family === family)
    .filter(({ destination }) => destination.length > suppressLength && (!to || overlaps(to, destination)))
    .map((route) => (to ? { ...route, destination: narrowed(route.destination) } : route));
}
