/** rtnetlink messages for links (linux/if_link.h). Changes are built as requests, so they can be batched. */
import { type Address, addressToBytes } from "../../ip/index.ts";
import {
  ByteWriter,
  isNetlinkError,
  type NetlinkMessage,
  type NetlinkRequest,
  type NetlinkSocket,
  NLM_F_CREATE,
  NLM_F_EXCL,
  readAttributes,
  readI32,
  readText,
  readU32,
} from "../netlink/index.ts";
import { RTM_DELLINK, RTM_GETLINK, RTM_NEWLINK, RTM_SETLINK, readAddress } from "../netlink/rtnetlink.ts";

const IFLA_IFNAME = 3;
const IFLA_MTU = 4;
const IFLA_MASTER = 10;
const IFLA_LINKINFO = 18;
const IFLA_IFALIAS = 20;
const IFLA_INFO_KIND = 1;
const IFLA_INFO_DATA = 2;
/** linux/if_tunnel.h */
const IFLA_IPTUN_LOCAL = 2;
const IFLA_IPTUN_PMTUDISC = 10;
/** By link kind: IFLA_VXLAN_PORT and IFLA_GENEVE_PORT. */
const PORT_ATTRIBUTES: Readonly<Record<string, number>> = { vxlan: 15, geneve: 5 };
const IFLA_AF_SPEC = 26;
const IFLA_EXT_MASK = 29;
const IFLA_INET_CONF = 1;
const IPV4_DEVCONF_PROMOTE_SECONDARIES = 20;

/** Omits the statistics, which are three quarters of a reply. */
const RTEXT_FILTER_SKIP_STATS = 8;
const AF_INET = 2;
const IPIP = "ipip";
const IFF_UP = 0x1;
const IFF_LOOPBACK = 0x8;
const LINK_HEADER = 16;

/** In bytes: IFNAMSIZ minus the terminating NUL. */
export const MAX_LINK_NAME_BYTES = 15;

export interface Link {
  readonly index: number;
  readonly name: string;
  /** The rtnetlink kind. Undefined for physical links and loopback. */
  readonly kind: string | undefined;
  readonly up: boolean;
  readonly loopback: boolean;
  readonly mtu: number;
  /** The index of the bridge or bond that this link is attached to. */
  readonly master: number | undefined;
  /** The outer address of an IPIP link, for sending and receiving. Undefined means any address. */
  readonly local: Address | undefined;
  /** The UDP destination port of a VXLAN or Geneve link. */
  readonly port?: number;
  /** Free text, which `ip link` shows. */
  readonly alias?: string;
}

/** Returns undefined if there is no such link. Throws NetlinkError. */
export function findLink(socket: NetlinkSocket, name: string): Link | undefined {
  if (name === "" || Buffer.byteLength(name) > MAX_LINK_NAME_BYTES) return undefined;
  const payload = linkHeader(0).attributeU32(IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
  payload.attributeText(IFLA_IFNAME, name);
  try {
    const replies = socket.request({
      type: RTM_GETLINK,
      payload: payload.finish(),
      readOnly: true,
      what: `find link ${name}`,
    });
    return replies.map(parseLink).find((link) => link !== undefined);
  } catch (error) {
    if (isNetlinkError(error, "ENODEV")) return undefined;
    throw error;
  }
}

/** Lists the links of this network namespace. Throws NetlinkError. */
export function listLinks(socket: NetlinkSocket): Link[] {
  const payload = linkHeader(0).attributeU32(IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS).finish();
  const parts = socket.dump({ type: RTM_GETLINK, payload, what: "list links" });
  return parts.map(parseLink).filter((link) => link !== undefined);
}

/** Parses a reply, RTM_NEWLINK or RTM_DELLINK. Returns undefined for a malformed message. */
export function parseLink(message: NetlinkMessage): Link | undefined {
  const { payload } = message;
  const index = readI32(payload, 4);
  const flags = readU32(payload, 8);
  if (index === undefined || flags === undefined) return undefined;
  const attributes = readAttributes(payload.subarray(LINK_HEADER));
  const name = readText(attributes.get(IFLA_IFNAME));
  if (name === undefined) return undefined;
  const info = readAttributes(attributes.get(IFLA_LINKINFO) ?? new Uint8Array());
  const kind = readText(info.get(IFLA_INFO_KIND));
  const alias = readText(attributes.get(IFLA_IFALIAS));
  const port = readPort(kind, info.get(IFLA_INFO_DATA));
  return {
    index,
    name,
    kind,
    up: (flags & IFF_UP) !== 0,
    loopback: (flags & IFF_LOOPBACK) !== 0,
    mtu: readU32(attributes.get(IFLA_MTU)) ?? 0,
    master: readU32(attributes.get(IFLA_MASTER)),
    local: kind === IPIP ? readLocal(info.get(IFLA_INFO_DATA)) : undefined,
    ...(port !== undefined && { port }),
    ...(alias !== undefined && { alias }),
  };
}

/** The port is in network byte order. */
function readPort(kind: string | undefined, data: Uint8Array | undefined): number | undefined {
  const attribute = PORT_ATTRIBUTES[kind ?? ""];
  if (attribute === undefined || data === undefined) return undefined;
  const [high, low] = readAttributes(data).get(attribute) ?? [];
  return high === undefined || low === undefined ? undefined : high * 256 + low;
}

export function mtuRequest(link: { index: number; name: string }, mtu: number): NetlinkRequest {
  const payload = linkHeader(link.index).attributeU32(IFLA_MTU, mtu).finish();
  return { type: RTM_SETLINK, payload, what: `set the MTU of ${link.name} to ${mtu}` };
}

export function aliasRequest(link: { index: number; name: string }, alias: string): NetlinkRequest {
  const payload = linkHeader(link.index).attribute(IFLA_IFALIAS, Buffer.from(alias)).finish();
  return { type: RTM_SETLINK, payload, what: `set the alias of ${link.name}` };
}

/** Setting a link down flushes its routes. The kernel sends no event for the IPv4 ones. */
export function upRequest(link: { index: number; name: string }, up: boolean): NetlinkRequest {
  const payload = linkHeader(link.index, up ? IFF_UP : 0, IFF_UP).finish();
  return { type: RTM_SETLINK, payload, what: `set ${link.name} ${up ? "up" : "down"}` };
}

/**
 * Creates an IPIP link without a fixed remote address, so it sends to the gateway of each route. The link
 * starts down. Fails with EEXIST if the name is taken.
 */
export function createTunnelRequest(name: string, local: Address): NetlinkRequest {
  const payload = withLocal(linkHeader(0).attributeText(IFLA_IFNAME, name), local).finish();
  return { type: RTM_NEWLINK, flags: NLM_F_CREATE | NLM_F_EXCL, payload, what: `create IPIP link ${name}` };
}

/** The link starts down. `writeData` adds the attributes of its kind. */
export function createLinkRequest(
  name: string,
  kind: string,
  writeData: (data: ByteWriter) => void,
): NetlinkRequest {
  const payload = linkHeader(0).attributeText(IFLA_IFNAME, name);
  payload.nested(IFLA_LINKINFO, (info) =>
    info.attributeText(IFLA_INFO_KIND, kind).nested(IFLA_INFO_DATA, writeData),
  );
  const flags = NLM_F_CREATE | NLM_F_EXCL;
  return { type: RTM_NEWLINK, flags, payload: payload.finish(), what: `create link ${name}` };
}

/** Changes the outer source address of an IPIP link. */
export function tunnelLocalRequest(link: { index: number; name: string }, local: Address): NetlinkRequest {
  const payload = withLocal(linkHeader(link.index), local).finish();
  return { type: RTM_NEWLINK, payload, what: `set the local address of ${link.name} to ${local.text}` };
}

/** Removes a link, with its addresses and routes. */
export function removeLinkRequest(link: { index: number; name: string }): NetlinkRequest {
  return { type: RTM_DELLINK, payload: linkHeader(link.index).finish(), what: `remove link ${link.name}` };
}

/**
 * Enables promote_secondaries. Without it, removing the primary IPv4 address of a subnet also removes the
 * secondary ones, and a link that loses its last address loses all its IPv4 routes.
 */
export function promoteSecondariesRequest(link: { index: number; name: string }): NetlinkRequest {
  const payload = linkHeader(link.index);
  payload.nested(IFLA_AF_SPEC, (spec) =>
    spec.nested(AF_INET, (inet) =>
      inet.nested(IFLA_INET_CONF, (conf) => conf.attributeU32(IPV4_DEVCONF_PROMOTE_SECONDARIES, 1)),
    ),
  );
  return { type: RTM_SETLINK, payload: payload.finish(), what: `enable promote_secondaries on ${link.name}` };
}

/**
 * Also disables path MTU discovery, so that the outer packet inherits the inner packet's DF bit. The path to
 * a gateway may have a smaller MTU than the link.
 */
function withLocal(payload: ByteWriter, local: Address): ByteWriter {
  return payload.nested(IFLA_LINKINFO, (info) => {
    info.attributeText(IFLA_INFO_KIND, IPIP);
    info.nested(IFLA_INFO_DATA, (data) => {
      data.attribute(IFLA_IPTUN_LOCAL, addressToBytes(local));
      data.attribute(IFLA_IPTUN_PMTUDISC, new Uint8Array([0]));
    });
  });
}

/** 0.0.0.0 means any address. */
function readLocal(data: Uint8Array | undefined): Address | undefined {
  const bytes = readAttributes(data ?? new Uint8Array()).get(IFLA_IPTUN_LOCAL);
  const local = readAddress(bytes, 4);
  return local?.value === 0n ? undefined : local;
}

function linkHeader(index: number, flags = 0, change = 0): ByteWriter {
  return new ByteWriter().u8(0).u8(0).u16(0).u32(index).u32(flags).u32(change);
}
