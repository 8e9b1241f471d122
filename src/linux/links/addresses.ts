/** rtnetlink messages for interface addresses (linux/if_addr.h). */
import { addressToBytes, familyBits, type InterfaceAddress, interfaceAddress } from "../../ip/index.ts";
import {
  ByteWriter,
  type NetlinkMessage,
  type NetlinkRequest,
  type NetlinkSocket,
  NLM_F_CREATE,
  NLM_F_EXCL,
  readAttributes,
  readU32,
} from "../netlink/index.ts";
import {
  familyNumber,
  familyOfNumber,
  RTM_DELADDR,
  RTM_GETADDR,
  RTM_NEWADDR,
  readAddress,
} from "../netlink/rtnetlink.ts";

const IFA_ADDRESS = 1;
const IFA_LOCAL = 2;
const IFA_CACHEINFO = 6;
const IFA_FLAGS = 8;
const IFA_RT_PRIORITY = 9;
const IFA_F_TEMPORARY = 0x1;
const IFA_F_NODAD = 0x2;
const IFA_F_DADFAILED = 0x8;
const IFA_F_NOPREFIXROUTE = 0x200;
const FOREVER = 0xffffffff;
const RT_SCOPE_LINK = 253;
const RT_SCOPE_HOST = 254;
const ADDRESS_HEADER = 8;

export interface LinkAddress {
  /** The interface index. */
  readonly link: number;
  readonly cidr: InterfaceAddress;
  /** Has link scope, like fe80::/10. */
  readonly linkLocal: boolean;
  /** A temporary IPv6 address (RFC 8981), or one that failed duplicate address detection. */
  readonly transient: boolean;
  readonly metric?: number;
}

/** Lists the IPv4 and IPv6 addresses of this network namespace. Throws NetlinkError. */
export function listAddresses(socket: NetlinkSocket): LinkAddress[] {
  const payload = addressHeader(0, 0, 0).finish();
  const parts = socket.dump({ type: RTM_GETADDR, payload, what: "list addresses" });
  return parts.map(parseAddressMessage).filter((address) => address !== undefined);
}

/** Returns undefined for a malformed message or another address family. */
export function parseAddressMessage(message: NetlinkMessage): LinkAddress | undefined {
  const { payload } = message;
  const family = familyOfNumber(payload[0]);
  const length = payload[1];
  const link = readU32(payload, 4);
  if (family === undefined || length === undefined || link === undefined) return undefined;
  if (length > familyBits(family)) return undefined;
  const attributes = readAttributes(payload.subarray(ADDRESS_HEADER));
  const address = readAddress(attributes.get(IFA_LOCAL) ?? attributes.get(IFA_ADDRESS), family);
  if (address === undefined) return undefined;
  const flags = readU32(attributes.get(IFA_FLAGS)) ?? payload[2] ?? 0;
  const metric = readU32(attributes.get(IFA_RT_PRIORITY));
  return {
    ...(metric !== undefined && { metric }),
    link,
    cidr: interfaceAddress(address, length),
    linkLocal: payload[3] === RT_SCOPE_LINK,
    transient: family === 6 && (flags & (IFA_F_TEMPORARY | IFA_F_DADFAILED)) !== 0,
  };
}

/**
 * Fails with EEXIST if the link has the address. Skips duplicate address detection for IPv6: tunnel addresses
 * are unique, and should be usable immediately.
 */
export function addAddressRequest(
  link: { index: number; name: string },
  cidr: InterfaceAddress,
): NetlinkRequest {
  const payload = addressPayload(link.index, cidr);
  if (cidr.address.family === 6) payload.attributeU32(IFA_FLAGS, IFA_F_NODAD);
  return {
    type: RTM_NEWADDR,
    flags: NLM_F_CREATE | NLM_F_EXCL,
    payload: payload.finish(),
    what: `add address ${cidr.text} to ${link.name}`,
  };
}

/**
 * Adds an address that the kernel never chooses as a source, not even for masquerading. Sockets can still bind to
 * it, and replies come from it. That takes host scope in IPv4, and a deprecated address in IPv6 (RFC 6724).
 */
export function addPassiveAddressRequest(
  link: { index: number; name: string },
  cidr: InterfaceAddress,
): NetlinkRequest {
  const payload = addressPayload(link.index, cidr, cidr.address.family === 4 ? RT_SCOPE_HOST : 0);
  if (cidr.address.family === 6) deprecate(payload);
  return { ...addAddressRequest(link, cidr), payload: payload.finish() };
}

function deprecate(payload: ByteWriter): void {
  payload.attributeU32(IFA_FLAGS, IFA_F_NODAD | IFA_F_NOPREFIXROUTE);
  payload.attribute(IFA_CACHEINFO, new ByteWriter().u32(0).u32(FOREVER).u32(0).u32(0).finish());
}

/** An IPv6 address is added as deprecated, so that the kernel uses it as a source only if a route names it. */
export function addMarkedAddressRequest(
  link: { index: number; name: string },
  cidr: InterfaceAddress,
  metric: number,
): NetlinkRequest {
  const payload = addressPayload(link.index, cidr).attributeU32(IFA_RT_PRIORITY, metric);
  if (cidr.address.family === 6) deprecate(payload);
  return { ...addAddressRequest(link, cidr), payload: payload.finish() };
}

/** Fails with EADDRNOTAVAIL if the link does not have the address. */
export function removeAddressRequest(
  link: { index: number; name: string },
  cidr: InterfaceAddress,
): NetlinkRequest {
  const payload = addressPayload(link.index, cidr).finish();
  return { type: RTM_DELADDR, payload, what: `remove address ${cidr.text} from ${link.name}` };
}

function addressPayload(index: number, cidr: InterfaceAddress, scope = 0): ByteWriter {
  const bytes = addressToBytes(cidr.address);
  return addressHeader(familyNumber(cidr.address.family), cidr.length, index, scope)
    .attribute(IFA_LOCAL, bytes)
    .attribute(IFA_ADDRESS, bytes);
}

function addressHeader(family: number, length: number, index: number, scope = 0): ByteWriter {
  return new ByteWriter().u8(family).u8(length).u8(0).u8(scope).u32(index);
}
