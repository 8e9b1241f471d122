/** Asks the kernel how it would route a packet, like `ip route get`. */
import { type Address, addressToBytes, familyBits } from "../../ip/index.ts";
import { ByteWriter, eachAttribute, type NetlinkSocket, readU32 } from "../netlink/index.ts";
import { familyNumber, RTM_GETROUTE, readAddress } from "../netlink/rtnetlink.ts";
import { ROUTE_HEADER, RTA_DST } from "../routes/codec.ts";

const RTA_SRC = 2;
const RTA_OIF = 4;
const RTA_GATEWAY = 5;
const RTA_VIA = 18;

export interface ChosenRoute {
  /** The interface index. */
  link?: number | undefined;
  gateway?: Address | undefined;
}

/** Empty if there is no route. */
export function lookUpRoute(socket: NetlinkSocket, target: Address, source?: Address): ChosenRoute {
  const bits = familyBits(target.family);
  const payload = new ByteWriter().u8(familyNumber(target.family)).u8(bits);
  payload.u8(source === undefined ? 0 : bits).u8(0);
  payload.u32(0).u32(0).attribute(RTA_DST, addressToBytes(target));
  if (source !== undefined) payload.attribute(RTA_SRC, addressToBytes(source));
  const what = `look up the route to ${target.text}`;
  const [result] = socket.batch([{ type: RTM_GETROUTE, payload: payload.finish(), readOnly: true, what }]);
  const route: ChosenRoute = {};
  for (const { payload: reply } of result?.replies ?? []) {
    eachAttribute(reply, ROUTE_HEADER, (type, start, end) => {
      if (type === RTA_OIF) route.link = readU32(reply, start);
      if (type === RTA_GATEWAY) route.gateway = readAddress(reply.subarray(start, end), target.family);
      // The IPv6 gateway of an IPv4 route follows two bytes for its family.
      if (type === RTA_VIA) route.gateway = readAddress(reply.subarray(start + 2, end), 6);
    });
  }
  return route;
}
