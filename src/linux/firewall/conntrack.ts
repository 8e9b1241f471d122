/**
 * Repairs the flows that began before the masquerading rules existed. The kernel decides on NAT for the first packet
 * of a flow only, and every further packet renews the entry, so a client that keeps its port would never get a reply.
 * The numbers are from linux/netfilter/nfnetlink_conntrack.h and nf_conntrack_common.h.
 */
import { addressFromBytes, coveredBy, hostPrefix, type Prefix } from "../../ip/index.ts";
import type { Firewall } from "../../mesh/index.ts";
import {
  ByteWriter,
  NETLINK_NETFILTER,
  type NetlinkAddon,
  type NetlinkMessage,
  NetlinkSocket,
  readAttributes,
} from "../netlink/index.ts";

const SUBSYSTEM = 1 << 8;
const CT_GET = SUBSYSTEM | 1;
const CT_DELETE = SUBSYSTEM | 2;

const CTA_TUPLE_ORIG = 1;
const CTA_TUPLE_REPLY = 2;
const CTA_STATUS = 3;
const CTA_STATUS_MASK = 26;
const CTA_TUPLE_IP = 1;
const CTA_IP_V4_SRC = 1;
const CTA_IP_V6_SRC = 3;

/** IPS_SEEN_REPLY and IPS_SRC_NAT. An entry with either of them may belong to a flow that works. */
const MAY_WORK = 0x02 | 0x10;

/** nfgenmsg: family, version, resource. All zeros select both families. */
const GENERIC_HEADER = 4;

/**
 * Deletes the entries that have seen no reply and lack the source NAT that this firewall would give them. The next
 * packet of each flow then passes the rules.
 * @throws NetlinkError
 */
export function deleteUnmasqueradedFlows({ sets }: Firewall, addon?: NetlinkAddon): void {
  if (sets.masquerade_from.length + sets.location_ips.length === 0) return;
  const isMasqueraded = coveredBy(sets.masquerade_from);
  const keepsSource = coveredBy(sets.keep_source);
  const isLocationIP = coveredBy(sets.location_ips);
  const select = ({ payload }: NetlinkMessage) => {
    const entry = readAttributes(payload.subarray(GENERIC_HEADER));
    // The status is big-endian. Older kernels ignore the filter in the request.
    if ((entry.get(CTA_STATUS)?.at(-1) ?? MAY_WORK) & MAY_WORK) return undefined;
    // The reply's source is the destination after a Service's DNAT, which is what the rules see.
    const [from, to] = [sourceOf(entry.get(CTA_TUPLE_ORIG)), sourceOf(entry.get(CTA_TUPLE_REPLY))];
    const needsNat = from && to && !keepsSource(to) && (isMasqueraded(from) || isLocationIP(to));
    return needsNat ? payload.slice() : undefined;
  };
  const filter = new ByteWriter()
    .u32(0)
    .attribute(CTA_STATUS, Uint8Array.of(0, 0, 0, 0))
    .attribute(CTA_STATUS_MASK, Uint8Array.of(0, 0, 0, MAY_WORK));
  const socket = new NetlinkSocket({ protocol: NETLINK_NETFILTER, addon });
  try {
    const entries = socket.dumpAs({ type: CT_GET, payload: filter.finish(), what: "list conntrack" }, select);
    // A listed entry names itself by tuple, zone and ID. The kernel refuses one that has expired since.
    socket.sendEach(entries, (payload) => ({ type: CT_DELETE, payload }));
  } finally {
    socket.close();
  }
}

/** The source address of one direction of a conntrack entry, as a /32 or /128. */
function sourceOf(tuple: Uint8Array | undefined): Prefix | undefined {
  const ip = tuple && readAttributes(tuple).get(CTA_TUPLE_IP);
  const addresses = ip && readAttributes(ip);
  const bytes = addresses?.get(CTA_IP_V4_SRC) ?? addresses?.get(CTA_IP_V6_SRC);
  const address = bytes && addressFromBytes(bytes);
  return address && hostPrefix(address);
}
