/**
 * Sends ICMP and ICMPv6 echo requests. The remote kernel answers them, so they test a path even while the
 * agent at its end is down.
 *
 * Each request has its own connected socket. The kernel then attributes replies and errors to it, and an
 * idle prober receives no packets. For hosts that filter ICMP, it can also attempt a TCP connection.
 */
import { randomInt } from "node:crypto";
import type { Address } from "../../ip/index.ts";
import type { VXLAN_LINK } from "../../mesh/index.ts";
import { type Clock, sleep } from "../../runtime/index.ts";
import { errnoName, type IcmpAddon, nativeAddon, type TcpAddon } from "../netlink/index.ts";
import {
  type EchoFailure,
  type EchoIdentity,
  echoRequest,
  RECEIVE_BYTES,
  readResponse,
  socketAddresses,
} from "./packets.ts";
import { isErrorFromTarget, type ProbedTarget, segmentFilter } from "./rejections.ts";
import { RouteChecker } from "./route-checker.ts";

/** The error code of a probe that was not sent, because the host would not have routed it as required. */
export const NO_MESH_ROUTE = "NO_MESH_ROUTE";

interface ProbeRequest extends ProbedTarget {
  /** A local address of the target's family. @default the route's preferred source */
  readonly source?: Address | undefined;
  /**
   * The required route. A probe whose route has been deleted would otherwise take the default one, unencrypted.
   * - `mesh`, `VXLAN_LINK`: over the WireGuard or VXLAN link.
   * - An address: to this gateway.
   * - `{ lan }`: without a gateway, or to a gateway on the link with this name.
   * - `any`: the host's own route, for a packet between node addresses about which the plan knows nothing.
   */
  readonly through: "mesh" | typeof VXLAN_LINK | Address | { readonly lan: string } | "any";
  /** Counted from when the packet is sent. */
  readonly timeoutMs: number;
}

export interface ConnectRequest extends ProbeRequest {
  readonly port: number;
}

export interface EchoRequest extends ProbeRequest {
  /** Bytes, including the IP header. */
  readonly size: number;
  readonly dontFragment: boolean;
}

export type EchoOutcome =
  /** The time is measured on the event loop, so it includes any delay of this process. */
  { readonly kind: "reply"; readonly rttMs: number } | { readonly kind: "lost" } | EchoFailure;

export interface Prober {
  /** Why this process cannot send echo requests, or undefined if it can. */
  whyUnavailable(): string | undefined;
  /** Sends one request when the packet budget allows it. Never rejects: an aborted request is `lost`. */
  echo(request: EchoRequest, signal?: AbortSignal): Promise<EchoOutcome>;
  /** The gateway of the host's route to an address, if it has one. */
  gatewayTo(target: Address): Address | undefined;
}

export interface PathProber extends Prober {
  /** Whether the target itself accepts or refuses a TCP connection. No data is sent. */
  connect(request: ConnectRequest, signal?: AbortSignal): Promise<boolean>;
}

export interface ProberOptions {
  readonly clock: Clock;
  /** The packet budget. Requests beyond it wait in order, so that the limit never looks like loss. */
  readonly packetsPerSecond: number;
  /** The name of the WireGuard link. */
  readonly meshLink?: string | undefined;
}

/** The unused budget of this period may be spent at once. */
const BURST_MS = 50;

/** The flags of `openIcmp` in addon.c. */
const RAW = 1;
const DONT_FRAGMENT = 2;

/** Limits the work per event, because a raw socket receives every ICMP packet from its target. */
const MAX_READS = 256;

const LOST = { kind: "lost" } as const;

/** @throws AddonError */
export function createProber(options: ProberOptions): PathProber {
  return new SocketProber(options, nativeAddon());
}

class SocketProber implements PathProber {
  readonly #options: ProberOptions;
  readonly #addon: IcmpAddon & TcpAddon;
  /** When the budget allows the next packet, on the monotonic clock. */
  #nextSlot = Number.NEGATIVE_INFINITY;
  readonly #routes = new RouteChecker();
  /** The kind of socket that was last permitted. */
  #kind: number | undefined;
  readonly #buffer = Buffer.alloc(RECEIVE_BYTES);

  constructor(options: ProberOptions, addon: IcmpAddon & TcpAddon) {
    this.#options = options;
    this.#addon = addon;
  }

  whyUnavailable(): string | undefined {
    if (this.#socketKind() !== undefined) return undefined;
    return (
      "cannot open an ICMP socket: add the capability NET_RAW to the agent, as the current chart does, " +
      "or include its group in the sysctl net.ipv4.ping_group_range"
    );
  }

  async echo(request: EchoRequest, signal?: AbortSignal): Promise<EchoOutcome> {
    await this.#awaitBudget(signal);
    if (signal?.aborted) return LOST;
    if (!this.#isRouted(request)) return { kind: "error", code: NO_MESH_ROUTE };
    const { target, dontFragment } = request;
    const open = (kind = RAW) =>
      this.#addon.openIcmp(kind | (dontFragment ? DONT_FRAGMENT : 0), socketAddresses(request));
    let fd = open(this.#kind ?? this.#socketKind());
    if (fd < 0) fd = open(this.#socketKind());
    if (fd < 0) return localError(fd);
    try {
      const identity = { family: target.family, isRaw: this.#kind !== 0, token: randomInt(2 ** 32) };
      return await this.#exchange(fd, identity, request, signal);
    } finally {
      this.#addon.close(fd);
    }
  }

  async connect(request: ConnectRequest, signal?: AbortSignal): Promise<boolean> {
    await this.#awaitBudget(signal);
    if (signal?.aborted || !this.#isRouted(request)) return false;
    const addon = this.#addon;
    const fd = addon.openTcp(request.port, socketAddresses(request), segmentFilter(request));
    if (fd < 0) return false;
    return new Promise((resolve) => {
      const finish = () => {
        cancelTimer();
        const isRejected = addon.recvIcmp(fd, this.#buffer) > 0 && isErrorFromTarget(this.#buffer, request);
        resolve(isRejected || addon.segmentsReceived(fd) > 0);
        addon.close(fd);
      };
      const cancelTimer = this.#options.clock.after(request.timeoutMs, finish);
      if (addon.poll(fd, finish, true) < 0) finish();
    });
  }

  gatewayTo(target: Address): Address | undefined {
    return this.#routes.route(target, undefined).gateway;
  }

  #isRouted({ target, source, through }: ProbeRequest): boolean {
    if (through === "any") return true;
    const route = this.#routes.route(target, source);
    if (typeof through !== "string") {
      if (!("lan" in through)) return route.gateway?.text === through.text;
      return route.gateway === undefined
        ? // This host would answer itself.
          route.link !== undefined && !this.#routes.usesLink(route, "lo")
        : this.#routes.usesLink(route, through.lan);
    }
    return this.#routes.usesLink(route, through === "mesh" ? (this.#options.meshLink ?? "") : through);
  }

  /**
   * Prefers a ping socket, which needs no capability but must be allowed by a sysctl that can change at any
   * time. The test sockets connect to the unspecified address and send nothing. Only `socket` itself checks
   * permissions, so other errors, such as a loopback link that is down, do not count.
   */
  #socketKind(): number | undefined {
    this.#kind = [0, RAW].find((kind) => {
      const fd = this.#addon.openIcmp(kind, new Uint8Array(8));
      if (fd >= 0) this.#addon.close(fd);
      return fd >= 0 || !["EACCES", "EPERM", "EPROTONOSUPPORT"].includes(errnoName(-fd));
    });
    return this.#kind;
  }

  async #awaitBudget(signal: AbortSignal | undefined): Promise<void> {
    const { clock, packetsPerSecond } = this.#options;
    const now = clock.elapsed();
    const slot = Math.max(this.#nextSlot, now - BURST_MS);
    this.#nextSlot = slot + 1_000 / packetsPerSecond;
    if (slot > now) await sleep(clock, slot - now, signal).catch(() => {});
  }

  #exchange(fd: number, identity: EchoIdentity, request: EchoRequest, signal: AbortSignal | undefined) {
    const { clock } = this.#options;
    const sentAt = clock.elapsed();
    const sent = this.#addon.send(fd, echoRequest(identity, request.size));
    // The error queue has more detail than the errno, such as the MTU.
    if (sent < 0) return this.#receive(fd, identity, request, sentAt) ?? localError(sent);
    return new Promise<EchoOutcome>((resolve) => {
      const finish = (outcome: EchoOutcome) => {
        cancelTimer();
        signal?.removeEventListener("abort", giveUp);
        resolve(outcome);
      };
      // After a long reconcile the timer fires before the socket is polled, although the reply has arrived.
      const giveUp = () => finish(this.#receive(fd, identity, request, sentAt) ?? LOST);
      const cancelTimer = clock.after(request.timeoutMs, giveUp);
      signal?.addEventListener("abort", giveUp);
      const polling = this.#addon.poll(fd, () => {
        const outcome = this.#receive(fd, identity, request, sentAt);
        if (outcome !== undefined) finish(outcome);
      });
      if (polling < 0) finish(localError(polling));
    });
  }

  #receive(
    fd: number,
    identity: EchoIdentity,
    request: EchoRequest,
    sentAt: number,
  ): EchoOutcome | undefined {
    const buffer = this.#buffer;
    for (let reads = 0; reads < MAX_READS; reads++) {
      const length = this.#addon.recvIcmp(fd, buffer);
      if (length < 0) break;
      const response = readResponse(buffer.subarray(0, length), identity);
      if (response === "reply") return { kind: "reply", rttMs: this.#options.clock.elapsed() - sentAt };
      if (response === undefined) continue;
      const isForged = response.from?.text === request.target.text && !isErrorFromTarget(buffer, request);
      return isForged ? { ...response, from: undefined } : response;
    }
    return undefined;
  }
}

function localError(negativeErrno: number): EchoFailure {
  return { kind: "error", code: errnoName(-negativeErrno) };
}
