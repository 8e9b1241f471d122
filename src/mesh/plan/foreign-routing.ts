/** Works out where the routes and policy rules of other programs send packets. */
import {
  containsPrefix,
  createPrefixIndex,
  isCatchAll,
  isLocal,
  overlaps,
  type Prefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { Route } from "../host-state.ts";
import { MAIN_TABLE, POD_BRIDGE } from "../names.ts";
import type { ForeignRoute, ForeignRouting, ForeignRule, HostLink, OwnHost } from "../options.ts";
import { hostProblem, type Problem } from "../problems.ts";
import type { Topology } from "../topology/topology.ts";

/**
 * Leaves out the routes of the pod network, which change with every pod or node, and finds the host's routed
 * networks among the rest.
 * @param isManaged whether Kilomesh or the CNI manages this link
 */
export function describeForeignRouting(
  { routes, rules }: ForeignRouting,
  links: readonly HostLink[],
  isManaged: (link: string) => boolean,
): Pick<OwnHost, "foreign" | "routed"> {
  const podLinks = new Set([POD_BRIDGE, ...links.filter(isPodLink).map(({ name }) => name)]);
  const foreign = {
    routes: routes.filter(({ link = "" }) => !podLinks.has(link) && !isManaged(link)),
    rules,
  };
  const beforeMain = rules
    .filter((rule) => rule.table !== MAIN_TABLE && !rule.from && !inputOf(rule) && !rule.otherSelector)
    .flatMap((rule) => {
      const shadows = shadowsOf(rule, rules);
      return routesOf(rule, foreign).filter(({ destination }) => !isShadowed(destination, shadows));
    });
  const routed = [...mainRoutes(foreign), ...beforeMain]
    .flatMap(({ destination, link }) => (link === undefined ? [] : destination))
    // VPN clients replace the default route with halves such as 0.0.0.0/1, which are no networks either.
    .filter((prefix) => !isCatchAll(prefix) && !isLocal(prefix.base));
  return { foreign, routed: uniquePrefixes(routed) };
}

/** Reports the routes in the main table that win against the planned ones for pods or nodes. */
export function overridingRoutes(
  { segments, hostname }: Topology,
  planned: readonly Route[],
  foreign: ForeignRouting | undefined,
): Problem[] {
  if (foreign === undefined) return [];
  const others = indexByDestination(mainRoutes(foreign));
  const ours = indexByDestination(
    planned.filter(({ kind, table }) => kind === "unicast" && table === MAIN_TABLE),
  );
  const problems: Problem[] = [];
  for (const node of segments.flatMap(({ members }) => members)) {
    for (const prefix of [...node.podCIDRs, ...node.hosts]) {
      for (const [destination, route] of others.within(prefix)) {
        const length = ours.covering(destination)[0]?.[0].length ?? -1;
        if (length < prefix.length || (length === destination.length && compareWithOwn(route) >= 0)) continue;
        const over = route.link === undefined ? "" : ` over ${route.link}`;
        const message = `another program's route to ${destination.text}${over} overrides the mesh's route to Node ${node.name}`;
        problems.push(hostProblem(hostname, "foreign-route", message));
      }
    }
  }
  return problems;
}

/** Negative if the route wins against one of ours with the same prefix. Ours have the kernel's default metric. */
export function compareWithOwn({ destination, metric }: ForeignRoute): number {
  return metric - (destination.family === 4 ? 0 : 1024);
}

export function mainRoutes({ routes }: ForeignRouting): ForeignRoute[] {
  return routes.filter(({ table }) => table === MAIN_TABLE);
}

/** The routes that the rule can select, each narrowed to the rule's destination. The preferred ones come first. */
export function routesOf(rule: ForeignRule, { routes }: ForeignRouting): ForeignRoute[] {
  const { family, table, to, suppressLength = -1 } = rule;
  return routes
    .filter((route) => route.table === table && route.destination.family === family)
    .filter(({ destination }) => destination.length > suppressLength && (!to || overlaps(to, destination)))
    .sort((a, b) => b.destination.length - a.destination.length || a.metric - b.metric)
    .map((route) => (to && containsPrefix(route.destination, to) ? { ...route, destination: to } : route));
}

/** The earlier rules that send the rule's packets to the main table, for some or all destinations. */
export function shadowsOf(rule: ForeignRule, rules: readonly ForeignRule[]): ForeignRule[] {
  return rules
    .slice(0, rules.indexOf(rule))
    .filter(
      ({ family, table, otherSelector }) => family === rule.family && table === MAIN_TABLE && !otherSelector,
    )
    .filter(({ from }) => !from || (rule.from && containsPrefix(from, rule.from)))
    .filter((earlier) => !inputOf(earlier) || inputOf(earlier) === inputOf(rule));
}

/** Whether one of those rules would select a route to this prefix. */
export function isShadowed(prefix: Prefix, shadows: readonly ForeignRule[]): boolean {
  return shadows.some(
    ({ to, suppressLength = -1 }) => prefix.length > suppressLength && (!to || containsPrefix(to, prefix)),
  );
}

export function inputOf({ inputLink, inputName }: ForeignRule): string | undefined {
  return inputLink ?? inputName;
}

export function indexByDestination<Each extends Pick<Route, "destination">>(routes: readonly Each[]) {
  return createPrefixIndex(routes.map((route) => [route.destination, route] as const));
}

function isPodLink({ kind, addresses }: HostLink): boolean {
  return kind === "veth" && addresses.every(({ address }) => isLocal(address));
}
