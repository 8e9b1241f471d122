/** rtnetlink messages for routes (linux/rtnetlink.h). */
import {
  type Address,
  addressToBytes,
  FAMILIES,
  type Family,
  familyBits,
  makeAddress,
  makePrefix,
  type Prefix,
} from "../../ip/index.ts";
import {
  align,
  ByteWriter,
  eachAttribute,
  isNetlinkError,
  type NetlinkMessage,
  type NetlinkRequest,
  type NetlinkSocket,
  readAttributes,
  readU16,
  readU32,
} from "../netlink/index.ts";
import {
  familyNumber,
  familyOfNumber,
  RTM_DELROUTE,
  RTM_GETROUTE,
  RTM_NEWROUTE,
  readAddress,
} from "../netlink/rtnetlink.ts";
import {
  type OuterAddresses,
  RTA_ENCAP,
  readOuterAddresses,
  writeOuterAddresses,
} from "./outer-addresses.ts";

export const RTA_DST = 1;
const RTA_OIF = 4;
const RTA_GATEWAY = 5;
const RTA_PRIORITY = 6;
const RTA_PREFSRC = 7;
export const RTA_METRICS = 8;
export const RTA_MULTIPATH = 9;
const RTA_CACHEINFO = 12;
export const RTA_TABLE = 15;
const RTA_VIA = 18;
const RTA_PREF = 20;
const RTAX_LOCK = 1;
const RTAX_MTU = 2;
const RTN_UNSPEC = 0;
const RTN_UNICAST = 1;
const RTN_UNREACHABLE = 7;
const OTHER_TYPES: Readonly<Record<number, string>> = {
  2: "local",
  6: "blackhole",
  8: "prohibit",
  9: "throw",
};
const RTNH_F_DEAD = 0x1;
const RTNH_F_ONLINK = 0x4;
const RTM_F_CLONED = 0x200;
const RT_SCOPE_UNIVERSE = 0;
const RT_SCOPE_LINK = 253;
/** Matches any scope in a delete request. */
const RT_SCOPE_NOWHERE = 255;
export const ROUTE_HEADER = 12;

/** The kernel gives this metric to IPv6 routes with no metric or with metric 0. */
const V6_DEFAULT_METRIC = 1024;

export interface KernelRoute {
  readonly family: Family;
  readonly table: number;
  readonly destination: Prefix;
  /** The IPv6 default of 1024 is mapped to 0, so order routes by `kernelMetric`. */
  readonly metric: number;
  readonly protocol: number;
  /** `other`: blackhole, prohibit, local, … */
  readonly kind: "unicast" | "unreachable" | "other";
  /** For `other`, the name in `ip route`. */
  readonly type?: string | undefined;
  /** The interface index. Undefined if the route has no link or has several next hops. */
  readonly link?: number | undefined;
  readonly gateway?: Address | undefined;
  readonly source?: Address | undefined;
  /** The route's own MTU, which applies instead of the link's. */
  readonly mtu?: number | undefined;
  readonly outer?: OuterAddresses | undefined;
  readonly onlink: boolean;
  /** The kernel does not use it, e.g. because the link is down. */
  readonly dead: boolean;
  /** Has more than one next hop. */
  readonly complex: boolean;
  /** The first of several next hops that is not dead. */
  readonly firstHop?: Pick<KernelRoute, "link" | "gateway"> | undefined;
}

export interface RouteFilter {
  readonly family: Family;
  readonly protocol?: number | undefined;
  readonly exceptProtocol?: number | undefined;
  readonly table?: number | undefined;
  /** Sees each message before it is parsed, which costs far more. */
  readonly selects?: ((payload: Uint8Array) => boolean) | undefined;
}

/** Lists matching routes. Older kernels ignore dump filters, so this filters again. Throws NetlinkError. */
export function listRoutes(socket: NetlinkSocket, filter: RouteFilter): KernelRoute[] {
  const { family, table = 0 } = filter;
  return dumpRoutes(socket, filter, (message) => {
    const route = parseRoute(message);
    return route?.family === family && (table === 0 || route.table === table) ? route : undefined;
  });
}

/** Maps the message of each route whose header matches, and drops undefined results. Throws NetlinkError. */
export function dumpRoutes<Result>(
  socket: NetlinkSocket,
  filter: RouteFilter,
  read: (message: NetlinkMessage) => Result | undefined,
): Result[] {
  const { family, protocol = 0, table = 0, selects } = filter;
  const payload = routeHeader({ family: familyNumber(family), table, protocol, scope: 0, type: 0 });
  if (table > 255) payload.attributeU32(RTA_TABLE, table);
  const request = { type: RTM_GETROUTE, payload: payload.finish(), what: `list IPv${family} routes` };
  return socket.dumpAs(request, (message) => {
    if (protocol !== 0 && message.payload[5] !== protocol) return undefined;
    if (message.payload[5] === filter.exceptProtocol) return undefined;
    return selects?.(message.payload) === false ? undefined : read(message);
  });
}

/** Lists the matching routes of both address families. Throws NetlinkError. */
export function listAllRoutes(socket: NetlinkSocket, filter: Omit<RouteFilter, "family">): KernelRoute[] {
  return ofEachFamily((family) => listRoutes(socket, { ...filter, family }));
}

export function ofEachFamily<Item>(list: (family: Family) => Item[]): Item[] {
  return FAMILIES.flatMap((family) => {
    try {
      return list(family);
    } catch (error) {
      // The address family is disabled, or the table has never been used.
      if (isNetlinkError(error, "ENOENT", "EAFNOSUPPORT", "EOPNOTSUPP")) return [];
      throw error;
    }
  });
}

/** The kernel adds the last two to every IPv6 route. */
const PLAIN_ATTRIBUTES = [
  RTA_DST,
  RTA_OIF,
  RTA_GATEWAY,
  RTA_PRIORITY,
  RTA_PREFSRC,
  RTA_TABLE,
  RTA_CACHEINFO,
  RTA_PREF,
];

/** Whether the route has global scope and no further setting, such as an MTU or a TOS. */
export function isPlain(payload: Uint8Array): boolean {
  const [, , sourceLength, tos, , , scope] = payload;
  let plain = sourceLength === 0 && tos === 0 && scope === RT_SCOPE_UNIVERSE;
  eachAttribute(payload, ROUTE_HEADER, (type) => {
    plain &&= PLAIN_ATTRIBUTES.includes(type);
  });
  return plain;
}

/** Returns undefined for a malformed message, a route cache entry or another address family. */
export function parseRoute(message: NetlinkMessage): KernelRoute | undefined {
  const { payload } = message;
  const family = familyOfNumber(payload[0]);
  const length = payload[1];
  const flags = readU32(payload, 8);
  if (family === undefined || length === undefined || flags === undefined) return undefined;
  if (length > familyBits(family) || (flags & RTM_F_CLONED) !== 0) return undefined;
  const attributes = routeAttributes(payload, family);
  const base = attributes.hasDestination ? attributes.destination : makeAddress(family, 0n);
  if (base === undefined) return undefined;
  const kind = kindOf(payload[7]);
  return {
    family,
    table: attributes.table ?? payload[4] ?? 0,
    destination: makePrefix(base, length),
    metric: metricFromKernel(family, attributes.priority ?? 0),
    protocol: payload[5] ?? 0,
    kind,
    ...(kind === "other" && { type: OTHER_TYPES[payload[7] ?? 0] }),
    // The kernel reports the loopback link for unreachable IPv6 routes.
    link: kind === "unicast" ? attributes.link : undefined,
    gateway: attributes.gateway,
    source: attributes.source,
    ...(attributes.mtu ? { mtu: attributes.mtu } : {}),
    ...(attributes.outer && { outer: attributes.outer }),
    onlink: (flags & RTNH_F_ONLINK) !== 0,
    dead: (flags & RTNH_F_DEAD) !== 0,
    complex: attributes.complex,
    ...(attributes.firstHop && { firstHop: attributes.firstHop }),
  };
}

/** Reads the value of RTA_METRICS. */
export function readMtu(metrics: Uint8Array): number | undefined {
  return readU32(readAttributes(metrics).get(RTAX_MTU));
}

interface RouteAttributes {
  hasDestination: boolean;
  destination: Address | undefined;
  table: number | undefined;
  priority: number | undefined;
  link: number | undefined;
  gateway: Address | undefined;
  source: Address | undefined;
  mtu: number | undefined;
  outer?: OuterAddresses | undefined;
  complex: boolean;
  firstHop?: KernelRoute["firstHop"];
}

/** If an attribute is repeated, the last one wins, as in the kernel. */
function routeAttributes(payload: Uint8Array, family: Family): RouteAttributes {
  const found: RouteAttributes = {
    hasDestination: false,
    destination: undefined,
    table: undefined,
    priority: undefined,
    link: undefined,
    gateway: undefined,
    source: undefined,
    mtu: undefined,
    complex: false,
  };
  eachAttribute(payload, ROUTE_HEADER, (type, start, end) => {
    const number = () => (end - start < 4 ? undefined : readU32(payload, start));
    const address = () => readAddress(payload.subarray(start, end), family);
    if (type === RTA_DST) {
      found.hasDestination = true;
      found.destination = address();
    } else if (type === RTA_TABLE) found.table = number();
    else if (type === RTA_PRIORITY) found.priority = number();
    else if (type === RTA_OIF) found.link = number();
    else if (type === RTA_GATEWAY) found.gateway = address();
    else if (type === RTA_PREFSRC) found.source = address();
    else if (type === RTA_METRICS) found.mtu = readMtu(payload.subarray(start, end));
    // The address follows two bytes for its family.
    else if (type === RTA_VIA) found.gateway = readAddress(payload.subarray(start + 2, end), 6);
    else if (type === RTA_ENCAP) found.outer = readOuterAddresses(payload.subarray(start, end));
    else if (type === RTA_MULTIPATH) {
      found.complex = true;
      found.firstHop = nextHops(payload.subarray(start, end), family).find(({ dead }) => !dead);
    }
  });
  return found;
}

/** struct rtnexthop: a length, flags, a weight and the interface index. */
const NEXT_HOP_HEADER = 8;

/** Parses the value of `RTA_MULTIPATH`. */
export function nextHops(hops: Uint8Array, family: Family) {
  const found: { link: number; gateway: Address | undefined; dead: boolean }[] = [];
  for (let at = 0; ; ) {
    const [length = 0, link] = [readU16(hops, at), readU32(hops, at + 4)];
    if (link === undefined || length < NEXT_HOP_HEADER) return found;
    const attributes = readAttributes(hops.subarray(at + NEXT_HOP_HEADER, at + length));
    const gateway =
      readAddress(attributes.get(RTA_GATEWAY), family) ??
      readAddress(attributes.get(RTA_VIA)?.subarray(2), 6);
    found.push({ link, gateway, dead: ((hops[at + 2] ?? 0) & RTNH_F_DEAD) !== 0 });
    at += align(length);
  }
}

export type RouteSpec = Pick<
  KernelRoute,
  "table" | "destination" | "metric" | "protocol" | "link" | "gateway" | "source" | "mtu" | "outer"
> & { readonly kind: "unicast" | "unreachable" };

/** `flags` selects what happens if the route exists. A route with a gateway is always onlink. */
export function addRouteRequest(route: RouteSpec, flags: number, what: string): NetlinkRequest {
  const direct = route.kind === "unicast" && route.gateway === undefined;
  const scope = direct && route.destination.family === 4 ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
  const payload = routePayload(route, scope, typeOf(route));
  if (route.source !== undefined) payload.attribute(RTA_PREFSRC, addressToBytes(route.source));
  const { mtu } = route;
  if (mtu !== undefined) {
    payload.nested(RTA_METRICS, (metrics) => {
      // IPv6 forwarding may ignore an MTU that is not locked. For IPv4, a lock turns off path MTU discovery.
      if (route.destination.family === 6) metrics.attributeU32(RTAX_LOCK, 1 << RTAX_MTU);
      metrics.attributeU32(RTAX_MTU, mtu);
    });
  }
  if (route.outer !== undefined) writeOuterAddresses(payload, route.outer);
  return { type: RTM_NEWROUTE, flags, payload: payload.finish(), what };
}

/** Changes a route request in place, to another destination of the same family. */
export function setDestination({ payload }: NetlinkRequest, { base, length }: Prefix): void {
  payload[1] = length;
  // RTA_DST is the first attribute, and its data follows a header of four bytes.
  payload.set(addressToBytes(base), ROUTE_HEADER + 4);
}

/**
 * Removes only a route with the same protocol, kind, link and gateway, and fails with ESRCH if there is none.
 * A unicast route without a link represents a type that this driver never writes (blackhole, multipath), so
 * it matches any kind.
 */
export function removeRouteRequest(route: RouteSpec, what: string): NetlinkRequest {
  const anyKind = route.kind === "unicast" && route.link === undefined;
  const payload = routePayload(route, RT_SCOPE_NOWHERE, anyKind ? RTN_UNSPEC : typeOf(route)).finish();
  return { type: RTM_DELROUTE, payload, what };
}

function routePayload(route: RouteSpec, scope: number, type: number): ByteWriter {
  const { destination } = route;
  const payload = routeHeader({
    family: familyNumber(destination.family),
    length: destination.length,
    table: route.table,
    protocol: route.protocol,
    scope,
    type,
    flags: route.gateway === undefined ? 0 : RTNH_F_ONLINK,
  });
  payload.attribute(RTA_DST, addressToBytes(destination.base));
  payload.attributeU32(RTA_TABLE, route.table);
  payload.attributeU32(RTA_PRIORITY, kernelMetric(route));
  const { gateway } = route;
  if (gateway?.family === destination.family) payload.attribute(RTA_GATEWAY, addressToBytes(gateway));
  else if (gateway !== undefined)
    payload.attribute(
      RTA_VIA,
      new ByteWriter().u16(familyNumber(gateway.family)).raw(addressToBytes(gateway)).finish(),
    );
  if (route.link !== undefined) payload.attributeU32(RTA_OIF, route.link);
  return payload;
}

function routeHeader(header: {
  family: number;
  length?: number;
  table: number;
  protocol: number;
  scope: number;
  type: number;
  flags?: number;
}): ByteWriter {
  const writer = new ByteWriter()
    .u8(header.family)
    .u8(header.length ?? 0)
    .u8(0)
    .u8(0);
  writer.u8(header.table > 255 ? 0 : header.table).u8(header.protocol);
  writer.u8(header.scope).u8(header.type);
  return writer.u32(header.flags ?? 0);
}

function kindOf(type: number | undefined): KernelRoute["kind"] {
  if (type === RTN_UNICAST) return "unicast";
  return type === RTN_UNREACHABLE ? "unreachable" : "other";
}

function typeOf(route: RouteSpec): number {
  return route.kind === "unicast" ? RTN_UNICAST : RTN_UNREACHABLE;
}

/** The metric by which the kernel orders routes. */
export function kernelMetric({ destination, metric }: Pick<KernelRoute, "destination" | "metric">): number {
  return destination.family === 6 && metric === 0 ? V6_DEFAULT_METRIC : metric;
}

function metricFromKernel(family: Family, metric: number): number {
  return family === 6 && metric === V6_DEFAULT_METRIC ? 0 : metric;
}
