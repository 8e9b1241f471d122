/**
 * Holds the packets that an NFQUEUE rule diverts until they are released (linux/netfilter/nfnetlink_queue.h).
 */
import { constants } from "node:os";
import {
  ByteWriter,
  NETLINK_NETFILTER,
  type NetlinkAddon,
  NetlinkError,
  NLM_F_ACK,
  NLM_F_REQUEST,
  nativeAddon,
  readAck,
  readAttributes,
  readMessages,
  writeMessage,
} from "./index.ts";

const SUBSYSTEM = 3 << 8;
const MESSAGE_PACKET = SUBSYSTEM;
const MESSAGE_VERDICT = SUBSYSTEM | 1;
const MESSAGE_CONFIG = SUBSYSTEM | 2;

const CONFIG_COMMAND = 1;
const CONFIG_PARAMETERS = 2;
const CONFIG_LENGTH = 3;
const CONFIG_MASK = 4;
const CONFIG_FLAGS = 5;
const COMMAND_BIND = 1;
const COPY_META = 1;
/** Accept packets instead of dropping them when the queue is full. */
const FLAG_FAIL_OPEN = 1;
/** Queue GSO packets without segmenting them. */
const FLAG_GSO = 4;

const PACKET_HEADER = 1;
const VERDICT_HEADER = 2;
const NF_ACCEPT = 1;

/** nfgenmsg: family, version, queue. */
const GENERIC_HEADER = 4;

/** About 0.8 s of full-size packets at 1 Gbit/s. Further packets bypass the queue. */
const MAX_QUEUED_PACKETS = 65_536;

/** Holds about 10,000 notifications while the event loop is busy. The kernel doubles the value. */
const RECEIVE_BUFFER = 16 << 20;

/** A notification without packet data is about 100 bytes. */
const MAX_DATAGRAM_BYTES = 4096;

/** Datagrams to read before yielding to the event loop. */
const DRAIN_LIMIT = 1024;

export interface PacketQueueOptions {
  /** The queue number in the firewall rule. */
  readonly queue: number;
  /** Called for each queued packet, in arrival order. */
  readonly onPacket: (id: number) => void;
  /** @default the native addon */
  readonly addon?: NetlinkAddon | undefined;
}

export interface PacketQueue {
  /** Accepts the packets in the given order. */
  release(ids: readonly number[]): void;
  /** Calls `onPacket` for all pending notifications now. */
  drain(): void;
  /** The kernel drops any packets that are still queued. Idempotent. */
  close(): void;
}

/**
 * Binds a queue in the current network namespace. Throws AddonError, or NetlinkError if the queue is in use
 * or the kernel lacks NFQUEUE.
 */
export function openPacketQueue(options: PacketQueueOptions): PacketQueue {
  const addon = options.addon ?? nativeAddon();
  const fd = addon.open(NETLINK_NETFILTER, 0, RECEIVE_BUFFER);
  if (fd < 0) throw new NetlinkError("open a netlink socket", { errno: -fd });
  const buffer = new Uint8Array(MAX_DATAGRAM_BYTES);
  let open = true;

  const close = (): void => {
    if (open) addon.close(fd);
    open = false;
  };
  const drain = (limit = Number.POSITIVE_INFINITY): void => {
    for (let read = 0; open && read < limit; read += 1) {
      const length = addon.recv(fd, buffer);
      if (length === -constants.errno.ENOBUFS || length === -constants.errno.EMSGSIZE) continue;
      if (length < 0) return;
      for (const id of packetIds(buffer.subarray(0, length))) options.onPacket(id);
    }
  };

  try {
    configure(addon, fd, options.queue);
    const polled = addon.poll(fd, () => drain(DRAIN_LIMIT));
    if (polled < 0) throw new NetlinkError("wait for packets", { errno: -polled });
  } catch (error) {
    close();
    throw error;
  }
  return {
    release: (ids) => {
      if (ids.length === 0 || !open) return;
      const sent = addon.send(fd, encodeVerdicts(options.queue, ids));
      if (sent < 0) throw new NetlinkError("release packets", { errno: -sent });
    },
    drain: () => drain(),
    close,
  };
}

function configure(addon: NetlinkAddon, fd: number, queue: number): void {
  const payload = header(queue);
  payload.attribute(CONFIG_COMMAND, new Uint8Array([COMMAND_BIND, 0, 0, 0]));
  payload.attribute(CONFIG_PARAMETERS, new Uint8Array([0, 0, 0, 0, COPY_META]));
  payload.attribute(CONFIG_LENGTH, bigEndian(MAX_QUEUED_PACKETS));
  payload.attribute(CONFIG_MASK, bigEndian(FLAG_FAIL_OPEN | FLAG_GSO));
  payload.attribute(CONFIG_FLAGS, bigEndian(FLAG_FAIL_OPEN | FLAG_GSO));
  const request = new ByteWriter();
  const flags = NLM_F_REQUEST | NLM_F_ACK;
  writeMessage(request, { type: MESSAGE_CONFIG, flags, sequence: 1 }, payload.finish());
  const sent = addon.send(fd, request.finish());
  if (sent < 0) throw new NetlinkError("open a packet queue", { errno: -sent });

  // The kernel processes the request during the send call, so the ACK is already there.
  const buffer = new Uint8Array(MAX_DATAGRAM_BYTES);
  const length = addon.recv(fd, buffer);
  const [reply] = length < 0 ? [] : readMessages(buffer.subarray(0, length));
  const verdict = reply === undefined ? undefined : readAck(reply);
  if (verdict?.errno === 0) return;
  throw new NetlinkError(
    "open a packet queue",
    verdict ?? { errno: length < 0 ? -length : constants.errno.EIO },
  );
}

function packetIds(datagram: Uint8Array): number[] {
  return readMessages(datagram)
    .filter((message) => message.type === MESSAGE_PACKET)
    .map((message) => readAttributes(message.payload.subarray(GENERIC_HEADER)).get(PACKET_HEADER))
    .map((data) => (data === undefined || data.length < 4 ? undefined : viewOf(data).getUint32(0)))
    .filter((id) => id !== undefined);
}

function encodeVerdicts(queue: number, ids: readonly number[]): Uint8Array {
  const messages = new ByteWriter();
  for (const id of ids) {
    const verdict = new ByteWriter().u32be(NF_ACCEPT).u32be(id).finish();
    const payload = header(queue).attribute(VERDICT_HEADER, verdict).finish();
    writeMessage(messages, { type: MESSAGE_VERDICT, flags: NLM_F_REQUEST, sequence: 0 }, payload);
  }
  return messages.finish();
}

function header(queue: number): ByteWriter {
  return new ByteWriter().u8(0).u8(0).u16be(queue);
}

function bigEndian(value: number): Uint8Array {
  return new ByteWriter().u32be(value).finish();
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
