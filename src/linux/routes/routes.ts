/** Reads, sets and removes kg's routes, without ever replacing a foreign route. */
import type { Address } from "../../ip/index.ts";
import {
  MAIN_TABLE,
  mapInSteps,
  OVERLAY_TABLE,
  POLICY_TABLE,
  PROBE_TABLE,
  ROUTE_PROTOCOL,
  type Route,
  routeKey,
  type Steps,
  UNDERLAY_TABLE,
} from "../../mesh/index.ts";
import type { ApplyFailure } from "../drivers.ts";
import { createFailure, failureOf } from "../failures.ts";
import type { LinksByRole } from "../links/roles.ts";
import {
  isNetlinkError,
  type NetlinkRequest,
  type NetlinkSocket,
  NLM_F_CREATE,
  NLM_F_EXCL,
  NLM_F_REPLACE,
} from "../netlink/index.ts";
import { familyOfNumber } from "../netlink/rtnetlink.ts";
import {
  addRouteRequest,
  dumpRoutes,
  type KernelRoute,
  listAllRoutes,
  ofEachFamily,
  parseRoute,
  type RouteSpec,
  removeRouteRequest,
  setDestination,
} from "./codec.ts";
import { listForeignRoutes } from "./foreign.ts";
import { underlayHops, usesHop } from "./underlay.ts";

const TABLES: readonly number[] = [MAIN_TABLE, POLICY_TABLE, OVERLAY_TABLE, PROBE_TABLE, UNDERLAY_TABLE];

/** A route, its kernel form, and its text for error messages. */
interface RouteJob {
  readonly route: Route;
  readonly write: RouteSpec;
  readonly text: string;
}

/** Reads the routes with kg's protocol number in the tables that kg uses. Throws NetlinkError. */
export function* readOwnRoutes(socket: NetlinkSocket, links: LinksByRole): Steps<Route[]> {
  const underlayHop = underlayHops(socket, links.get("mesh")?.index);
  // The dump cannot be interrupted, so the messages are parsed afterwards.
  const messages = ofEachFamily((family) =>
    dumpRoutes(socket, { family, protocol: ROUTE_PROTOCOL }, (message) =>
      familyOfNumber(message.payload[0]) === family ? message : undefined,
    ),
  );
  yield;
  const routes = yield* mapInSteps(messages, (message): Route | undefined => {
    const route = parseRoute(message);
    if (route === undefined || !TABLES.includes(route.table)) return undefined;
    const { destination, table, metric } = route;
    const isUnderlay = table === UNDERLAY_TABLE && usesHop(route, underlayHop(destination));
    return isUnderlay ? { kind: "underlay", destination, table, metric } : fromKernel(route, links);
  });
  return routes.filter((route) => route !== undefined);
}

/**
 * Adds routes, replacing kg's own routes with the same key. A foreign route with the same key, such as one
 * from flannel or a DHCP client, is kept and reported as a failure. Throws NetlinkError only if the socket
 * fails.
 */
export function setRoutes(
  socket: NetlinkSocket,
  links: LinksByRole,
  routes: readonly Route[],
): ApplyFailure[] {
  const { jobs, failures } = validateRoutes(socket, links, routes);
  const requests = jobs.map((job) =>
    addRouteRequest(job.write, NLM_F_CREATE | NLM_F_EXCL, `add route ${job.text}`),
  );
  const conflicts: RouteJob[] = [];
  for (const [index, result] of socket.batch(requests).entries()) {
    const job = jobs[index];
    if (job === undefined || result.error === undefined) continue;
    if (result.error.code === "EEXIST") conflicts.push(job);
    else failures.push(failureOf("route", job.text, result.error));
  }
  if (conflicts.length > 0) failures.push(...replaceOwn(socket, conflicts));
  return failures;
}

/**
 * Replaces routes that kg is known to own, without listing any. Those that the kernel refuses go through
 * `setRoutes`, which repairs or describes them. Throws NetlinkError only if the socket fails.
 */
export function replaceRoutes(
  socket: NetlinkSocket,
  links: LinksByRole,
  routes: readonly Route[],
): ApplyFailure[] {
  let last: { readonly route: Route; readonly request: NetlinkRequest } | undefined;
  const refused = socket.sendEach(routes, (route) => {
    // Thousands of routes in a row differ only in their destination, and encoding is most of the cost.
    if (last !== undefined && differsOnlyInDestination(route, last.route)) {
      setDestination(last.request, route.destination);
    } else if (foreignFamily(route) === undefined && hasLink(links, route)) {
      last = { route, request: addRouteRequest(toSpec(links, route), NLM_F_REPLACE, "replace a route") };
    } else return undefined;
    return last.request;
  });
  return setRoutes(socket, links, refused);
}

/** May miss equal routes, because it compares addresses by identity. */
function differsOnlyInDestination(a: Route, b: Route): boolean {
  return (
    a.gateway === b.gateway &&
    a.source === b.source &&
    a.outerSource === b.outerSource &&
    a.link === b.link &&
    a.mtu === b.mtu &&
    a.table === b.table &&
    a.metric === b.metric &&
    a.kind === b.kind &&
    a.destination.family === b.destination.family
  );
}

/**
 * Removes kg's routes, ignoring those that are already gone. Throws NetlinkError only if the socket fails.
 */
export function removeRoutes(
  socket: NetlinkSocket,
  links: LinksByRole,
  routes: readonly Route[],
): ApplyFailure[] {
  const failures: ApplyFailure[] = [];
  const jobs = routes.map((route) => toJob(links, route));
  const requests = jobs.map((job) => removeRouteRequest(job.write, `remove route ${job.text}`));
  for (const [index, result] of socket.batch(requests).entries()) {
    const job = jobs[index];
    if (job === undefined || result.error === undefined || isGone(result.error)) continue;
    failures.push(failureOf("route", job.text, result.error));
  }
  return failures;
}

/** Formats a route like `ip route`. */
export function formatRoute(route: Route, linkName: string | undefined): string {
  const parts = [route.destination.text];
  if (route.kind !== "unicast") parts.unshift(route.kind);
  if (route.gateway !== undefined) parts.push("via", route.gateway.text);
  if (linkName !== undefined) parts.push("dev", linkName);
  if (route.source !== undefined) parts.push("src", route.source.text);
  if (route.metric !== 0) parts.push("metric", String(route.metric));
  if (route.mtu !== undefined) parts.push("mtu", String(route.mtu));
  if (route.table !== MAIN_TABLE) parts.push("table", String(route.table));
  return parts.join(" ");
}

function listOwn(socket: NetlinkSocket): KernelRoute[] {
  return listAllRoutes(socket, { protocol: ROUTE_PROTOCOL }).filter((route) => TABLES.includes(route.table));
}

/** Blackhole and multipath routes become unicast routes without a link, which match no desired route. */
function fromKernel(route: KernelRoute, links: LinksByRole): Route {
  const isUnsupported = route.kind === "other" || route.complex;
  const { destination, table, metric, outer, gateway = outer?.destination, source } = route;
  if (route.kind === "unreachable") return { kind: "unreachable", destination, table, metric };
  return {
    kind: "unicast",
    destination,
    link: isUnsupported ? undefined : links.roleAt(route.link),
    gateway,
    ...(outer?.source && { outerSource: outer.source }),
    source,
    table,
    metric,
    ...(route.mtu !== undefined && { mtu: route.mtu }),
  };
}

function toJob(links: LinksByRole, route: Route): RouteJob {
  const linkName = route.link && (links.get(route.link)?.name ?? route.link);
  return { route, text: formatRoute(route, linkName), write: toSpec(links, route) };
}

function toSpec(links: LinksByRole, route: Route): RouteSpec {
  const { kind, destination, table, metric, gateway, source, mtu, outerSource } = route;
  const outer = route.link === "vxlan" && gateway ? { destination: gateway, source: outerSource } : undefined;
  return {
    kind: kind === "underlay" ? "unicast" : kind,
    destination,
    table,
    metric,
    gateway: outer ? undefined : gateway,
    outer,
    source,
    mtu,
    link: route.link && links.get(route.link)?.index,
    protocol: ROUTE_PROTOCOL,
  };
}

/** An address of the route that cannot be used with its destination's family. */
function foreignFamily({ destination: { family }, link, gateway, source }: Route): Address | undefined {
  if (family === 6 && link !== "vxlan" && gateway?.family === 4) return gateway;
  return source?.family === family ? undefined : source;
}

function hasLink(links: LinksByRole, { kind, link }: Route): boolean {
  return kind !== "unicast" || (link !== undefined && links.get(link) !== undefined);
}

/** Rejects routes that the kernel would misinterpret: mixed address families, or a missing link. */
function validateRoutes(
  socket: NetlinkSocket,
  links: LinksByRole,
  routes: readonly Route[],
): { jobs: RouteJob[]; failures: ApplyFailure[] } {
  const jobs: RouteJob[] = [];
  const failures: ApplyFailure[] = [];
  const underlayHop = underlayHops(socket, links.get("mesh")?.index);
  for (const route of routes) {
    const job = toJob(links, route);
    const mixed = foreignFamily(route);
    if (mixed !== undefined) {
      const message = `cannot add route ${job.text}: ${mixed.text} has a different address family`;
      failures.push(createFailure("route", job.text, "FAMILY", message));
    } else if (!hasLink(links, route)) {
      const message = `cannot add route ${job.text}: this host has no ${route.link ?? "such"} link`;
      failures.push(createFailure("route", job.text, "ENODEV", message));
    } else if (route.kind === "underlay") {
      jobs.push({ ...job, write: { ...job.write, ...underlayHop(route.destination) } });
    } else {
      jobs.push(job);
    }
  }
  return { jobs, failures };
}

/** Handles routes whose key is already in use: replaces kg's own routes and reports foreign ones. */
function replaceOwn(socket: NetlinkSocket, conflicts: readonly RouteJob[]): ApplyFailure[] {
  const own = new Map(listOwn(socket).map((route) => [routeKey(route), route]));
  const foreign = conflicts.filter((job) => !own.has(routeKey(job.route)));
  const replaceable = conflicts.filter((job) => own.has(routeKey(job.route)));
  const failures = reportForeign(socket, foreign);

  const replacements = replaceable.map((job) =>
    addRouteRequest(job.write, NLM_F_REPLACE, `replace route ${job.text}`),
  );
  for (const [index, result] of socket.batch(replacements).entries()) {
    const job = replaceable[index];
    const old = job === undefined ? undefined : own.get(routeKey(job.route));
    if (job === undefined || old === undefined || result.error === undefined) continue;
    // ENOENT: the route is gone, or a kernel before 5.6 cannot replace an IPv6 route that has a gateway with
    // one that has none.
    const error = result.error.code === "ENOENT" ? deleteAndAdd(socket, job, old) : result.error;
    if (error !== undefined) failures.push(failureOf("route", job.text, error));
  }
  return failures;
}

function deleteAndAdd(socket: NetlinkSocket, job: RouteJob, old: KernelRoute): Error | undefined {
  const kind = old.kind === "unreachable" ? "unreachable" : "unicast";
  const [, added] = socket.batch([
    removeRouteRequest({ ...old, kind }, `replace route ${job.text}`),
    addRouteRequest(job.write, NLM_F_CREATE | NLM_F_EXCL, `replace route ${job.text}`),
  ]);
  return added?.error;
}

function reportForeign(socket: NetlinkSocket, jobs: readonly RouteJob[]): ApplyFailure[] {
  const others = jobs.length === 0 ? [] : listForeignRoutes(socket);
  const found = new Map(others.map((route) => [routeKey(route), route]));
  return jobs.map((job) => {
    const other = found.get(routeKey(job.route));
    const name = other === undefined ? "a foreign route" : `the foreign route ${describeForeign(other)}`;
    return createFailure(
      "route",
      job.text,
      "EEXIST",
      `cannot add route ${job.text}: it conflicts with ${name}`,
    );
  });
}

function describeForeign(route: KernelRoute): string {
  const gateway = route.gateway === undefined ? "" : ` via ${route.gateway.text}`;
  const link = route.link === undefined ? "" : ` link ${route.link}`;
  const kind = route.kind === "unicast" ? "" : `${route.kind} `;
  return `${kind}${route.destination.text}${gateway}${link} metric ${route.metric} proto ${route.protocol}`;
}

function isGone(error: Error): boolean {
  return isNetlinkError(error, "ESRCH", "ENOENT", "ENODEV");
}
