/**
 * Sends frequent echo requests to a few targets. Each path keeps one connected socket. The sockets are not
 * polled: the caller collects the replies when it next runs, so a reply never wakes the process. The kernel's
 * timestamps still show when each one arrived.
 */
import { randomInt } from "node:crypto";
import type { Address, Family } from "../../ip/index.ts";
import { errnoName, type IcmpAddon, nativeAddon } from "../netlink/index.ts";
import { echoRequest, RECEIVE_BYTES, readReplySequence, socketAddresses } from "./packets.ts";

/** The flag of `openIcmp` in addon.c. */
const RAW = 1;

const MAX_SOCKETS = 32;

/** Older requests of a path are forgotten, and their replies ignored. */
const MAX_PENDING = 64;

/** Limits the work per call, because a raw socket receives every ICMP packet from its target. */
const MAX_READS = 256;

const NOT_PERMITTED = ["EACCES", "EPERM", "EPROTONOSUPPORT"];

interface EchoSocket {
  readonly fd: number;
  readonly family: Family;
  readonly isRaw: boolean;
  readonly identifier: number;
  sequence: number;
  /** The ID of each unanswered request, by sequence number. */
  readonly pending: Map<number, number>;
}

export class EchoSockets {
  readonly #addon: IcmpAddon;
  /** Least recently used first. */
  readonly #sockets = new Map<string, EchoSocket>();
  readonly #buffer = Buffer.alloc(RECEIVE_BYTES);

  /** @throws AddonError */
  constructor(addon: IcmpAddon = nativeAddon()) {
    this.#addon = addon;
  }

  /**
   * @param source a local address of the target's family; undefined lets the route choose
   * @returns `not-permitted` if this process may open neither a ping socket nor a raw one
   */
  send(id: number, target: Address, source: Address | undefined): "sent" | "failed" | "not-permitted" {
    const key = `${source?.text} ${target.text}`;
    const socket = this.#sockets.get(key) ?? this.#open(target, source);
    if (typeof socket === "string") return socket;
    this.#sockets.delete(key);
    const { fd, family, isRaw, identifier, pending } = socket;
    socket.sequence = (socket.sequence + 1) & 0xffff;
    const packet = echoRequest({ family, isRaw, token: identifier * 0x1_0000 + socket.sequence }, 0);
    // The first attempt may only report the ICMP error that an earlier request caused.
    if (this.#addon.send(fd, packet) < 0 && this.#addon.send(fd, packet) < 0) {
      // The socket may be bound to an address that the host has lost.
      this.#addon.close(fd);
      return "failed";
    }
    pending.delete((socket.sequence - MAX_PENDING) & 0xffff);
    pending.set(socket.sequence, id);
    this.#sockets.set(key, socket);
    return "sent";
  }

  /**
   * Reports the requests that were answered since the last call. Returns whether a path's latest is unanswered.
   * The age of a reply comes from the wall clock, so it is wrong if that has jumped.
   */
  collect(onReply: (id: number, ageMs: number) => void): boolean {
    let isWaiting = false;
    for (const socket of this.#sockets.values()) {
      const { fd, pending } = socket;
      for (let reads = 0; reads < MAX_READS && pending.size > 0; reads++) {
        const length = this.#addon.recvIcmp(fd, this.#buffer);
        if (length < 0) break;
        const sequence = readReplySequence(this.#buffer.subarray(0, length), socket) ?? -1;
        const id = pending.get(sequence);
        pending.delete(sequence);
        if (id !== undefined) onReply(id, Math.max(0, this.#addon.receivedAgo(fd)) / 1_000);
      }
      isWaiting ||= pending.has(socket.sequence);
    }
    return isWaiting;
  }

  /** Closes all sockets. The next request opens one again. */
  close(): void {
    for (const { fd } of this.#sockets.values()) this.#addon.close(fd);
    this.#sockets.clear();
  }

  /** Prefers a ping socket, which needs no capability. */
  #open(target: Address, source: Address | undefined): EchoSocket | "failed" | "not-permitted" {
    const addresses = socketAddresses({ source, target });
    for (const kind of [0, RAW]) {
      const fd = this.#addon.openIcmp(kind, addresses);
      if (fd < 0 && NOT_PERMITTED.includes(errnoName(-fd))) continue;
      if (fd < 0) return "failed";
      for (const [key, oldest] of this.#sockets) {
        if (this.#sockets.size < MAX_SOCKETS) break;
        this.#addon.close(oldest.fd);
        this.#sockets.delete(key);
      }
      this.#addon.receivedAgo(fd);
      const identifier = randomInt(0x1_0000);
      return { fd, family: target.family, isRaw: kind === RAW, identifier, sequence: 0, pending: new Map() };
    }
    return "not-permitted";
  }
}
