/** Encodes echo requests and interprets what comes back. ICMP is RFC 792, and ICMPv6 is RFC 4443. */
import { type Address, addressFromBytes, addressToBytes, type Family } from "../../ip/index.ts";
import { errnoName, readU32 } from "../netlink/index.ts";

const ICMP = {
  4: { ipHeader: 20, request: 8, reply: 0, redirect: 5, origin: 2, senderAt: 20, addressBytes: 4 },
  6: { ipHeader: 40, request: 128, reply: 129, redirect: 137, origin: 3, senderAt: 24, addressBytes: 16 },
} as const;

const ECHO_HEADER = 8;

/** As in addon.c: a `struct sock_extended_err`, the socket address of the error's sender, and the TTL. */
const ERROR_HEADER = 48;
const TTL_AT = 44;

/** Room for the error header, the longest IPv4 header and the echo header. The payload is not needed. */
export const RECEIVE_BYTES = ERROR_HEADER + 60 + ECHO_HEADER;

export interface EchoIdentity {
  readonly family: Family;
  /** A raw socket also receives the packets of other programs. A ping socket chooses its own identifier. */
  readonly isRaw: boolean;
  /** The identifier and the sequence number, as one 32-bit number. */
  readonly token: number;
}

export interface EchoFailure {
  readonly kind: "error";
  /** An errno name. */
  readonly code: string;
  /** The sender of the ICMP error. Undefined if it is forged, or the local kernel refused the packet. */
  readonly from?: Address | undefined;
  /** The MTU that came with `EMSGSIZE`. */
  readonly mtu?: number | undefined;
}

/** The `addresses` of `openIcmp` and `openTcp`. Without a source, the route chooses one. */
export function socketAddresses({
  source,
  target,
}: {
  source?: Address | undefined;
  target: Address;
}): Buffer {
  const to = addressToBytes(target);
  return Buffer.concat([source ? addressToBytes(source) : new Uint8Array(to.length), to]);
}

/** @param size includes the IP header, and is raised to the size of the headers if it is smaller */
export function echoRequest({ family, token }: EchoIdentity, size: number): Uint8Array {
  const packet = Buffer.alloc(Math.max(ECHO_HEADER, size - ICMP[family].ipHeader));
  packet[0] = ICMP[family].request;
  packet.writeUInt32BE(token, 4);
  // The payload is zero, so the checksum covers only the header. The kernel computes it for ICMPv6.
  const sum = packet.readUInt16BE(0) + packet.readUInt16BE(4) + packet.readUInt16BE(6);
  if (family === 4) packet.writeUInt16BE(0xffff - (sum % 0xffff || 0xffff), 2);
  return packet;
}

/** Interprets the output of `recvIcmp`. Returns undefined if it says nothing about this request. */
export function readResponse(bytes: Buffer, identity: EchoIdentity): "reply" | EchoFailure | undefined {
  const icmp = ICMP[identity.family];
  const packet = bytes.subarray(ERROR_HEADER);
  const errno = readU32(bytes) ?? 0;
  if (errno === 0) {
    const ipHeader = identity.isRaw && identity.family === 4 ? ((packet[0] ?? 0) & 0x0f) * 4 : 0;
    return isEcho(packet.subarray(ipHeader), icmp.reply, identity) ? "reply" : undefined;
  }
  const code = errnoName(errno);
  const mtu = (code === "EMSGSIZE" && readU32(bytes, 8)) || undefined;
  if (bytes[4] !== icmp.origin) return { kind: "error", code, mtu };
  // A router that sends a redirect still forwards the packet.
  if (bytes[5] === icmp.redirect || !isEcho(packet, icmp.request, identity)) return undefined;
  return { kind: "error", code, from: readErrorSource(bytes, identity.family), mtu };
}

/** The source address if the output of `recvIcmp` is an ICMP error. */
export function readErrorSource(bytes: Buffer, family: Family): Address | undefined {
  const { origin, senderAt, addressBytes } = ICMP[family];
  return bytes[4] === origin
    ? addressFromBytes(bytes.subarray(senderAt, senderAt + addressBytes))
    : undefined;
}

/** The TTL or hop limit with which the packet in the output of `recvIcmp` arrived. */
export function readTtl(bytes: Buffer): number {
  return readU32(bytes, TTL_AT) ?? 0;
}

/** The sequence number if the output of `recvIcmp` is a reply to this socket. */
export function readReplySequence(
  bytes: Buffer,
  { family, isRaw, identifier }: Omit<EchoIdentity, "token"> & { readonly identifier: number },
): number | undefined {
  const at = ERROR_HEADER + (isRaw && family === 4 ? ((bytes[ERROR_HEADER] ?? 0) & 0x0f) * 4 : 0);
  if (readU32(bytes) !== 0 || bytes.length < at + ECHO_HEADER || bytes[at] !== ICMP[family].reply)
    return undefined;
  return !isRaw || bytes.readUInt16BE(at + 4) === identifier ? bytes.readUInt16BE(at + 6) : undefined;
}

function isEcho(packet: Buffer, type: number, { isRaw, token }: EchoIdentity): boolean {
  if (packet.length < ECHO_HEADER || packet[0] !== type) return false;
  return isRaw ? packet.readUInt32BE(4) === token : packet.readUInt16BE(6) === (token & 0xffff);
}
