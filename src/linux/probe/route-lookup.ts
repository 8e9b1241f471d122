/** Asks the kernel how it would route a packet, like `ip route get`. */
import { type Address, addressToBytes, type Family, familyBits } from "../../ip/index.ts";
import {
  ByteWriter,
  eachAttribute,
  type NetlinkRequest,
  type NetlinkSocket,
  readU32,
} from "../netlink/index.ts";
import { familyNumber, RTM_GETROUTE, readAddress } from "../netlink/rtnetlink.ts";
import { ROUTE_HEADER, RTA_DST, RTA_METRICS, RTA_TABLE, readMtu } from "../routes/codec.ts";

const RTA_SRC = 2;
const RTA_IIF = 3;
const RTA_OIF = 4;
const RTA_GATEWAY = 5;
const RTA_CACHEINFO = 12;
const RTA_VIA = 18;
const RTA_IP_PROTO = 27;
const RTA_SPORT = 28;
const PROTOCOLS = { tcp: { 4: 6, 6: 6 }, udp: { 4: 17, 6: 17 }, icmp: { 4: 1, 6: 58 } } as const;

/** Without it, every IPv4 route is reported as one of the main table. IPv6 rejects the flag. */
const RTM_F_LOOKUP_TABLE = 0x1000;

/** Of `rta_expires` in `struct rta_cacheinfo`. */
const EXPIRES_OFFSET = 8;

export interface ChosenRoute {
  /** The interface index. */
  link?: number | undefined;
  gateway?: Address | undefined;
  /** The path MTU that the kernel has learned from an ICMP error, until it expires. */
  learnedMtu?: number | undefined;
}

export interface RouteQuery {
  readonly target: Address;
  readonly source?: Address | undefined;
  /** For a forwarded packet, the index of the link on which it arrives. */
  readonly input?: number | undefined;
  /** Policy rules may match these two. */
  readonly protocol?: keyof typeof PROTOCOLS | undefined;
  readonly sourcePort?: number | undefined;
}

export interface RouteAnswer extends ChosenRoute {
  table?: number | undefined;
  /** The errno name, if the kernel would drop the packet. */
  error?: string | undefined;
}

/**
 * Empty if there is no route.
 * @param udpPort the source port, which policy rules may match
 */
export function lookUpRoute(
  socket: NetlinkSocket,
  target: Address,
  source?: Address,
  udpPort?: number,
): ChosenRoute {
  const protocol = udpPort === undefined ? undefined : "udp";
  const [answer = {}] = routePackets(socket, [{ target, source, protocol, sourcePort: udpPort }]);
  const { table: _table, error: _error, ...route } = answer;
  return route;
}

/** For a forwarded packet, the kernel also applies the sysctls `forwarding` and `rp_filter`. */
export function routePackets(socket: NetlinkSocket, queries: readonly RouteQuery[]): RouteAnswer[] {
  return socket.batch(queries.map(lookupRequest)).map(({ error, replies: [reply] }, index) => {
    if (reply === undefined) return { error: error?.code };
    return parseAnswer(reply.payload, queries[index]?.target.family ?? 4);
  });
}

function lookupRequest({ target, source, input, protocol, sourcePort }: RouteQuery): NetlinkRequest {
  const { family } = target;
  const bits = familyBits(family);
  const payload = new ByteWriter().u8(familyNumber(family)).u8(bits);
  payload.u8(source === undefined ? 0 : bits).u8(0);
  payload.u32(0).u32(family === 4 ? RTM_F_LOOKUP_TABLE : 0);
  payload.attribute(RTA_DST, addressToBytes(target));
  if (source !== undefined) payload.attribute(RTA_SRC, addressToBytes(source));
  if (input !== undefined) payload.attributeU32(RTA_IIF, input);
  if (protocol !== undefined) payload.attributeU8(RTA_IP_PROTO, PROTOCOLS[protocol][family]);
  if (sourcePort !== undefined)
    payload.attribute(RTA_SPORT, Uint8Array.of(sourcePort >> 8, sourcePort & 0xff));
  const what = `look up the route to ${target.text}`;
  return { type: RTM_GETROUTE, payload: payload.finish(), readOnly: true, what };
}

function parseAnswer(reply: Uint8Array, family: Family): RouteAnswer {
  const route: RouteAnswer = {};
  let mtu: number | undefined;
  let expires = false;
  eachAttribute(reply, ROUTE_HEADER, (type, start, end) => {
    if (type === RTA_METRICS) mtu = readMtu(reply.subarray(start, end));
    if (type === RTA_CACHEINFO) expires = Boolean(readU32(reply, start + EXPIRES_OFFSET));
    if (type === RTA_TABLE) route.table = readU32(reply, start);
    if (type === RTA_OIF) route.link = readU32(reply, start);
    if (type === RTA_GATEWAY) route.gateway = readAddress(reply.subarray(start, end), family);
    // The IPv6 gateway of an IPv4 route follows two bytes for its family.
    if (type === RTA_VIA) route.gateway = readAddress(reply.subarray(start + 2, end), 6);
  });
  if (expires && mtu) route.learnedMtu = mtu;
  return route;
}
