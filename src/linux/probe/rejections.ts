/**
 * Tells a rejection by a probe's target, which proves the path, from one that a firewall on the way has made
 * in the target's name, as netfilter's `reject` does.
 *
 * The addresses are the same, but the TTL is not. A packet that the next hop has made arrives with its
 * initial TTL, and one that it has forwarded with less. RFC 5082 uses the same fact to recognize neighbours.
 * The tunnels of the mesh leave the inner TTL alone, so they count as one link.
 */
import type { Address } from "../../ip/index.ts";
import { ByteWriter } from "../netlink/index.ts";
import { readErrorSource, readTtl } from "./packets.ts";

export interface ProbedTarget {
  readonly target: Address;
  /** Whether the probe tests that the next hop forwards, so that its own answers must not count. */
  readonly isForwarded?: boolean | undefined;
}

/** Linux's default, and the other values to which `net.ipv4.ip_default_ttl` is commonly set. */
const INITIAL_TTLS = [64, 128, 255];

/** The offset of the TTL or hop limit in the IP header. */
const TTL_OFFSET = { 4: 8, 6: 7 } as const;

const LOOPBACK_INDEX = 1;

/** Classic BPF, from linux/filter.h. The negative offsets select the IP header and the incoming link. */
const LOAD_WORD = 0x20;
const LOAD_BYTE = 0x30;
const JUMP_IF_EQUAL = 0x15;
const RETURN = 0x06;
const SKF_NET_OFF = -0x10_0000;
const SKF_AD_IFINDEX = -0x1000 + 8;

type Instruction = readonly [code: number, operand: number, skipIfFalse?: number];

/** Whether the output of `recvIcmp` is an ICMP error that the target itself has sent. */
export function isErrorFromTarget(bytes: Buffer, { target, isForwarded }: ProbedTarget): boolean {
  if (isForwarded && INITIAL_TTLS.includes(readTtl(bytes))) return false;
  return readErrorSource(bytes, target.family)?.text === target.text;
}

/**
 * A socket filter that passes only the target's own segments. TCP sockets do not report the TTL of a segment.
 * The answers of this host's own firewall are dropped too; they arrive over the loopback link.
 */
export function segmentFilter({ target, isForwarded }: ProbedTarget): Uint8Array {
  const dropIf = (value: number): Instruction[] => [
    [JUMP_IF_EQUAL, value, 1],
    [RETURN, 0],
  ];
  const program: Instruction[] = [
    [LOAD_WORD, SKF_AD_IFINDEX],
    ...dropIf(LOOPBACK_INDEX),
    [LOAD_BYTE, SKF_NET_OFF + TTL_OFFSET[target.family]],
    ...(isForwarded ? INITIAL_TTLS.flatMap(dropIf) : []),
    [RETURN, -1],
  ];
  const writer = new ByteWriter();
  for (const [code, operand, skip = 0] of program) {
    writer.u16(code).u8(0).u8(skip);
    writer.u32(operand >>> 0);
  }
  return writer.finish();
}
