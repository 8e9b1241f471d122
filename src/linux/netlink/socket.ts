/** Netlink sockets for requests and for event subscriptions. */
import { constants } from "node:os";
import { type NetlinkAddon, nativeAddon } from "./addon.ts";
import { ByteWriter } from "./bytes.ts";
import { NetlinkError } from "./error.ts";
import {
  type Ack,
  type NetlinkMessage,
  NLM_F_ACK,
  NLM_F_DUMP,
  NLM_F_DUMP_INTR,
  NLM_F_REQUEST,
  readAck,
  readMessages,
  writeMessage,
} from "./message.ts";

const { EAGAIN, ENOBUFS, EINTR, EMSGSIZE, EIO } = constants.errno;

/** From linux/netlink.h. */
export const NETLINK_ROUTE = 0;
export const NETLINK_NETFILTER = 12;
export const NETLINK_GENERIC = 16;

/** The ACKs of 128 requests fit a default receive buffer. Those of 512 requests need 1 MB. */
const BATCH_SIZE = 128;

/** Dumps arrive in datagrams of up to 32 KiB, but a single nftables event can be larger. */
const MAX_DATAGRAM_BYTES = 65_536;

/** Shared by all sockets. Each datagram is copied out before any other code runs. */
const buffer = new Uint8Array(MAX_DATAGRAM_BYTES);

/** How often to try a dump that concurrent changes keep interrupting. */
const DUMP_ATTEMPTS = 10;

/** The send and receive buffer size of a request socket. It must hold a whole batch and its replies. */
const REQUEST_BUFFER = 1 << 20;

/** Datagrams to read before yielding to the event loop, about 10 ms of work. */
const DRAIN_LIMIT = 4096;

/** Holds about 10,000 route events while the event loop is busy. */
const EVENT_BUFFER = 4 << 20;

export interface NetlinkRequest {
  readonly type: number;
  /** The socket adds NLM_F_REQUEST and NLM_F_ACK. @default 0 */
  readonly flags?: number | undefined;
  readonly payload: Uint8Array;
  /** Excludes the request from `mutations`. @default false */
  readonly readOnly?: boolean | undefined;
  /** Completes "cannot …" in an error message. @default "complete a netlink request" */
  readonly what?: string | undefined;
}

export interface NetlinkResult {
  readonly replies: readonly NetlinkMessage[];
  readonly error?: NetlinkError | undefined;
}

export interface NetlinkOptions {
  /** One of the NETLINK_ constants. */
  readonly protocol: number;
  /** @default the native addon */
  readonly addon?: NetlinkAddon | undefined;
}

/**
 * A synchronous request socket. The kernel processes a request during the send call, so the replies can be
 * read immediately, and only one operation is in progress at a time.
 */
export class NetlinkSocket {
  /** Events caused by this socket's requests carry this ID in `NetlinkMessage.portId`. */
  readonly portId: number;
  readonly #addon: NetlinkAddon;
  readonly #fd: number;
  #sequence = 0;
  #mutations = 0;
  #open = true;

  /** Throws NetlinkError or AddonError. */
  constructor(options: NetlinkOptions) {
    this.#addon = options.addon ?? nativeAddon();
    this.#fd = openSocket(this.#addon, options.protocol, 0, REQUEST_BUFFER);
    this.portId = this.#addon.port(this.#fd);
  }

  /** The number of successful requests that were not read-only. */
  get mutations(): number {
    return this.#mutations;
  }

  /** Sends one request and returns its replies, without the ACK. Throws NetlinkError. */
  request(request: NetlinkRequest): readonly NetlinkMessage[] {
    const [result] = this.batch([request]);
    if (result?.error !== undefined) throw result.error;
    return result?.replies ?? [];
  }

  /**
   * Returns one result for each request, in order. A failed request does not stop the others. Throws
   * NetlinkError only if the socket fails.
   */
  batch(requests: readonly NetlinkRequest[]): NetlinkResult[] {
    const results: NetlinkResult[] = [];
    for (let at = 0; at < requests.length; at += BATCH_SIZE) {
      results.push(...this.#exchange(requests.slice(at, at + BATCH_SIZE)));
    }
    return results;
  }

  /**
   * Sends a mutating request for each item, and returns the items that have none or that the kernel refused. It
   * asks for no ACKs, which would cost a system call each: the kernel reports errors anyway. A request is copied
   * at once, so its payload can be reused. Throws NetlinkError only if the socket fails.
   */
  sendEach<Item>(items: readonly Item[], requestFor: (item: Item) => NetlinkRequest | undefined): Item[] {
    const refused: Item[] = [];
    for (let at = 0; at < items.length; at += BATCH_SIZE) {
      const batch = items.slice(at, at + BATCH_SIZE);
      const first = this.#reserve(batch.length);
      const writer = new ByteWriter();
      let sequence = first - 1;
      for (const item of batch) {
        const request = requestFor(item);
        sequence++;
        if (request === undefined) {
          refused.push(item);
          continue;
        }
        const { type, flags = 0, payload } = request;
        writeMessage(writer, { type, flags: NLM_F_REQUEST | flags, sequence }, payload);
      }
      if (writer.length > 0) this.#send(writer.finish());
      const onMessage = (message: NetlinkMessage): void => {
        const item = batch[message.sequence - first];
        if (item !== undefined && readAck(message)?.errno) refused.push(item);
      };
      this.#receive(onMessage, () => false);
    }
    this.#mutations += items.length - refused.length;
    return refused;
  }

  /**
   * Returns all messages of a dump, restarting it if a concurrent change interrupts it. Throws NetlinkError.
   */
  dump(request: NetlinkRequest): NetlinkMessage[] {
    return this.dumpAs(request, (message) => message);
  }

  /**
   * Like `dump`, but maps each message as it arrives and drops undefined results. This avoids holding the raw
   * messages of thousands of routes.
   */
  dumpAs<T>(request: NetlinkRequest, read: (message: NetlinkMessage) => T | undefined): T[] {
    for (let attempt = 0; attempt < DUMP_ATTEMPTS; attempt++) {
      const parts = this.#dumpOnce(request, read);
      if (parts !== undefined) return parts;
    }
    throw requestError(request, { errno: EINTR, text: "repeatedly interrupted by concurrent changes" });
  }

  /** Idempotent. */
  close(): void {
    if (this.#open) this.#addon.close(this.#fd);
    this.#open = false;
  }

  #exchange(requests: readonly NetlinkRequest[]): NetlinkResult[] {
    const first = this.#reserve(requests.length);
    const writer = new ByteWriter();
    const waiting = new Set<number>();
    for (const [index, request] of requests.entries()) {
      const sequence = first + index;
      const flags = NLM_F_REQUEST | NLM_F_ACK | (request.flags ?? 0);
      writeMessage(writer, { type: request.type, flags, sequence }, request.payload);
      waiting.add(sequence);
    }
    this.#send(writer.finish());

    const replies = requests.map((): NetlinkMessage[] => []);
    const errors: (NetlinkError | undefined)[] = [];
    const onMessage = (message: NetlinkMessage): void => {
      const index = message.sequence - first;
      const request = requests[index];
      if (request === undefined) return;
      const ack = readAck(message);
      if (ack === undefined) {
        replies[index]?.push(message);
        return;
      }
      waiting.delete(message.sequence);
      if (ack.errno !== 0) errors[index] ??= requestError(request, ack);
    };
    this.#receive(onMessage, () => waiting.size === 0);
    for (const sequence of waiting) {
      const index = sequence - first;
      const request = requests[index];
      if (request !== undefined) errors[index] ??= requestError(request, { errno: EIO, text: "no answer" });
    }
    this.#mutations += requests.filter(
      (request, index) => request.readOnly !== true && !errors[index],
    ).length;
    return requests.map((_, index) => ({ replies: replies[index] ?? [], error: errors[index] }));
  }

  #dumpOnce<T>(request: NetlinkRequest, read: (message: NetlinkMessage) => T | undefined): T[] | undefined {
    const sequence = this.#reserve(1);
    const writer = new ByteWriter();
    const flags = NLM_F_REQUEST | NLM_F_DUMP | (request.flags ?? 0);
    writeMessage(writer, { type: request.type, flags, sequence }, request.payload);
    this.#send(writer.finish());

    const parts: T[] = [];
    let interrupted = false;
    let ack: Ack | undefined;
    const onMessage = (message: NetlinkMessage): void => {
      if (message.sequence !== sequence) return;
      if ((message.flags & NLM_F_DUMP_INTR) !== 0) interrupted = true;
      ack = readAck(message);
      const part = ack === undefined ? read(message) : undefined;
      if (part !== undefined) parts.push(part);
    };
    this.#receive(onMessage, () => ack !== undefined);
    if (ack === undefined) throw requestError(request, { errno: EIO, text: "no answer" });
    if (ack.errno !== 0) throw requestError(request, ack);
    return interrupted ? undefined : parts;
  }

  /**
   * Reserves `count` consecutive sequence numbers and returns the first. 0 is left to the kernel's events.
   */
  #reserve(count: number): number {
    if (this.#sequence + count > 0x7fff_ffff) this.#sequence = 0;
    const first = this.#sequence + 1;
    this.#sequence += count;
    return first;
  }

  #send(bytes: Uint8Array): void {
    const result = this.#addon.send(this.#fd, bytes);
    if (result < 0) throw new NetlinkError("send to netlink", { errno: -result });
  }

  /** Reads until `done`, or until nothing is left to read. */
  #receive(onMessage: (message: NetlinkMessage) => void, done: () => boolean): void {
    while (!done()) {
      const length = this.#addon.recv(this.#fd, buffer);
      if (length === -EAGAIN) return;
      if (length < 0) throw new NetlinkError("receive from netlink", { errno: -length });
      for (const message of readMessages(buffer.slice(0, length))) onMessage(message);
    }
  }
}

export interface SubscriptionOptions extends NetlinkOptions {
  /** Multicast group numbers, from 1 to 32. */
  readonly groups: readonly number[];
  /** Bytes. @default 4 MiB, doubled by the kernel */
  readonly receiveBuffer?: number | undefined;
  readonly onMessage: (message: NetlinkMessage) => void;
  /** Called at least once when events were lost, so anything may have changed. The subscription keeps working. */
  readonly onOverrun: () => void;
}

/** Subscribes to kernel events. Returns a function that unsubscribes. Throws NetlinkError. */
export function subscribe(options: SubscriptionOptions): () => void {
  const addon = options.addon ?? nativeAddon();
  const groups = options.groups.reduce((mask, group) => mask | (1 << (group - 1)), 0) >>> 0;
  const fd = openSocket(addon, options.protocol, groups, options.receiveBuffer ?? EVENT_BUFFER);
  let open = true;
  let lost = false;
  const result = addon.poll(fd, () => drain());
  if (result < 0) {
    addon.close(fd);
    throw new NetlinkError("wait for netlink events", { errno: -result });
  }
  return () => {
    if (open) addon.close(fd);
    open = false;
  };

  /**
   * After ENOBUFS, the kernel silently drops events until the queue is empty (NETLINK_S_CONGESTED). The
   * overrun is reported last then, so that a listener that rereads the state misses nothing.
   */
  function drain(): void {
    for (let read = 0; open && read < DRAIN_LIMIT; read++) {
      const length = addon.recv(fd, buffer);
      if (length === -ENOBUFS || length === -EMSGSIZE) {
        lost = true;
        continue;
      }
      if (length < 0) {
        if (lost) options.onOverrun();
        lost = false;
        return;
      }
      for (const message of readMessages(buffer.slice(0, length))) {
        if (open) options.onMessage(message);
      }
    }
    // Other work runs next, and must not trust the state. A gateway, for one, tells standbys that it is repairing.
    if (open && lost) options.onOverrun();
  }
}

function openSocket(addon: NetlinkAddon, protocol: number, groups: number, receiveBuffer: number): number {
  const fd = addon.open(protocol, groups, receiveBuffer);
  if (fd < 0) throw new NetlinkError("open a netlink socket", { errno: -fd });
  return fd;
}

function requestError(request: NetlinkRequest, ack: Ack): NetlinkError {
  return new NetlinkError(request.what ?? "complete a netlink request", ack);
}
