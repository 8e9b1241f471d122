/** Asks the kernel how it would route a packet, like `ip route get`. */
import { type Address, addressToBytes, familyBits } from "../../ip/index.ts";
import { ByteWriter, eachAttribute, type NetlinkSocket, readU32 } from "../netlink/index.ts";
import { familyNumber, RTM_GETROUTE, readAddress } from "../netlink/rtnetlink.ts";
import { ROUTE_HEADER, RTA_DST, RTA_METRICS, readMtu } from "../routes/codec.ts";

const RTA_SRC = 2;
const RTA_OIF = 4;
const RTA_GATEWAY = 5;
const RTA_CACHEINFO = 12;
const RTA_VIA = 18;
const RTA_IP_PROTO = 27;
const RTA_SPORT = 28;
const IPPROTO_UDP = 17;

/** Of `rta_expires` in `struct rta_cacheinfo`. */
const EXPIRES_OFFSET = 8;

export interface ChosenRoute {
  /** The interface index. */
  link?: number | undefined;
  gateway?: Address | undefined;
  /** The path MTU that the kernel has learned from an ICMP error, until it expires. */
  learnedMtu?: number | undefined;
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
  const bits = familyBits(target.family);
  const payload = new ByteWriter().u8(familyNumber(target.family)).u8(bits);
  payload.u8(source === undefined ? 0 : bits).u8(0);
  payload.u32(0).u32(0).attribute(RTA_DST, addressToBytes(target));
  if (source !== undefined) payload.attribute(RTA_SRC, addressToBytes(source));
  if (udpPort !== undefined) {
    payload.attribute(RTA_IP_PROTO, Uint8Array.of(IPPROTO_UDP));
    payload.attribute(RTA_SPORT, Uint8Array.of(udpPort >> 8, udpPort & 0xff));
  }
  const what = `look up the route to ${target.text}`;
  const [result] = socket.batch([{ type: RTM_GETROUTE, payload: payload.finish(), readOnly: true, what }]);
  const route: ChosenRoute = {};
  for (const { payload: reply } of result?.replies ?? []) {
    let mtu: number | undefined;
    let expires = false;
    eachAttribute(reply, ROUTE_HEADER, (type, start, end) => {
      if (type === RTA_METRICS) mtu = readMtu(reply.subarray(start, end));
      if (type === RTA_CACHEINFO) expires = Boolean(readU32(reply, start + EXPIRES_OFFSET));
      if (type === RTA_OIF) route.link = readU32(reply, start);
      if (type === RTA_GATEWAY) route.gateway = readAddress(reply.subarray(start, end), target.family);
      // The IPv6 gateway of an IPv4 route follows two bytes for its family.
      if (type === RTA_VIA) route.gateway = readAddress(reply.subarray(start + 2, end), 6);
    });
    if (expires && mtu) route.learnedMtu = mtu;
  }
  return route;
}
