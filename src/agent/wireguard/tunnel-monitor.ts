/**
 * The one reader of the WireGuard device, which emits no events.
 *
 * ```text
 * polls ──────────────────┐                                     ┌─► handshake retries, endpoint rotation
 * resyncs ────────────────┼─► reading ─► one record per tunnel ─┼─► learned endpoints, for the planner
 * `read`, for the others ─┘                                     └─► path checks, MTU discovery, detours
 * ```
 *
 * Every reading updates the records, whoever asked for it, but only a poll acts on them. There is a poll after each
 * applied plan, and further ones as often as the most urgent tunnel needs them.
 */
import { NEVER, recordReading, type TunnelRecords } from "../../health/index.ts";
import { containsAddress, type Prefix } from "../../ip/index.ts";
import type { createDeviceDriver, HostDriver } from "../../linux/index.ts";
import type {
  EndpointCandidate,
  EndpointProgress,
  HostChanges,
  LearnedEndpoint,
  PathChange,
  Plan,
  Topology,
} from "../../mesh/index.ts";
import { type Clock, WorkQueue } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import {
  type DeviceStatus,
  type PublicKey,
  type SocketEndpoint,
  sameEndpoint,
} from "../../wireguard/index.ts";
import type { AgentMetrics } from "../status/metrics.ts";
import { LearnedEndpoints } from "./learned-endpoints.ts";
import { PlannedTunnels } from "./planned-tunnels.ts";
import { staleTunnels } from "./standby-peers.ts";

/** Also bounds the delay until a learned endpoint is published, unless polls are expensive. */
const POLL_MS = 1_000;

/**
 * The least pause after a poll, and the share of a core that polling may take. At 5%, the pause is under a second
 * for up to about 1,000 peers, and about four seconds for 5,000.
 */
const PACES = {
  waiting: { pauseMs: POLL_MS, cpuShare: 0.05 },
  idle: { pauseMs: 2_000, cpuShare: 0.001 },
  standby: { pauseMs: 6_000, cpuShare: 0.0005 },
};

/** A hung wireguard-go must not stall the path checks or the status, which is how one finds out about it. */
const READ_TIMEOUT_MS = 2_000;

export interface TunnelMonitorDependencies {
  readonly host: Pick<HostDriver, "readDevice">;
  readonly device: Pick<Awaited<ReturnType<typeof createDeviceDriver>>, "renew" | "announce" | "move">;
  /** The blocks that may hold relay addresses. */
  readonly relayBlocks?: readonly Prefix[] | undefined;
  /** Called after each poll. */
  readonly onPoll?: (() => void) | undefined;
  readonly metrics: Pick<AgentMetrics, "endpointAttempts" | "silentPeers">;
  readonly clock: Clock;
  readonly log: Logger;
}

export class TunnelMonitor {
  readonly #deps: TunnelMonitorDependencies;
  readonly #queue: WorkQueue;
  readonly #planned = new PlannedTunnels();
  readonly #learned = new LearnedEndpoints();
  #onChange: (publicKeys?: readonly PublicKey[]) => void = () => {};
  #records: TunnelRecords = new Map();
  #readAt = NEVER;
  #reading: Promise<DeviceStatus | undefined> | undefined;
  /** The peers that are sent a packet in the next poll. */
  #toAnnounce = new Set<PublicKey>();
  #polling: "no" | "yes" | "and-again" = "no";
  #previousCpuMs = 0;

  constructor(deps: TunnelMonitorDependencies) {
    this.#deps = deps;
    this.#queue = new WorkQueue({
      clock: deps.clock,
      reconcile: (_key, signal) => this.#run(signal),
      retryPolicy: () => ({ failed: () => POLL_MS, succeeded() {} }),
    });
  }

  /** The peers of the device at its last reading. */
  get records(): TunnelRecords {
    return this.#records;
  }

  /** The peers that should have answered, as of the last poll. */
  get unresponsive(): ReadonlySet<PublicKey> {
    return this.#planned.unresponsive;
  }

  /** Which endpoints have answered or failed, as of the last poll or resync. */
  get progress(): ReadonlyMap<PublicKey, EndpointProgress> {
    return this.#planned.rotations;
  }

  /** The endpoints that WireGuard has learned, as of the last resync. */
  get learned(): LearnedEndpoint[] {
    return this.#learned.list();
  }

  /** The endpoints that are tried in turn. Empty for a Peer. */
  candidatesOf(publicKey: PublicKey): readonly EndpointCandidate[] {
    return this.#planned.rotations.get(publicKey)?.candidates ?? [];
  }

  /**
   * @param onChange called when an endpoint was learned, moved or lost, or the next one is due. If it gets keys,
   * only the progress of those tunnels has changed.
   */
  start(onChange: (publicKeys?: readonly PublicKey[]) => void): void {
    this.#onChange = onChange;
    this.#queue.start();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  /**
   * Reads the device and updates the records. Resolves to undefined if there is no device.
   * @throws DeviceError, or an Error if the device does not respond in time
   */
  read(): Promise<DeviceStatus | undefined> {
    return new Promise((resolve, reject) => {
      const cancel = this.#deps.clock.after(READ_TIMEOUT_MS, () =>
        reject(new Error(`the WireGuard device did not respond within ${READ_TIMEOUT_MS / 1_000} s`)),
      );
      void this.#read().then(resolve, reject).finally(cancel);
    });
  }

  /**
   * Takes the device that a resync has read with the rest of the host, before it plans.
   * @param startedAt when that reading began, on the monotonic clock
   */
  observe(device: DeviceStatus | undefined, startedAt: number): void {
    if (device === undefined) return;
    // After a newer reading, its lower counters would look like those of recreated peers.
    if (startedAt >= this.#readAt) this.#record(device);
    this.#planned.rotate(this.#records);
    this.#learned.observe(this.#records, this.#unixSeconds);
  }

  /** Records a plan that was applied as a whole, and polls. */
  track(
    plan: Plan,
    applied: { readonly changes: HostChanges | undefined; readonly addressChanged: boolean },
  ) {
    const { topology, inboundOnlyPeers, state } = plan;
    const planned = this.#planned;
    this.#learned.recordReports(topology.publishedEndpoints, this.#unixSeconds);
    if (state.mesh !== undefined) this.#learned.retain(state.mesh.device, this.#unixSeconds);
    // Nobody expects a stale node to answer, so its tunnel gets no polls and retries.
    const stale = staleTunnels(plan);
    const peers = state.mesh?.device.peers.filter(({ publicKey }) => !stale.has(publicKey)) ?? [];
    this.#tryEndpoints(planned.track(peers, inboundOnlyPeers, topology, this.#deps.clock.elapsed(), stale));
    if (applied.changes?.mesh?.create) planned.restartHandshakes();
    // Otherwise the peers use the old endpoint until the annotation is updated or they miss replies for 15 s.
    // A device that gets its key too is new, and has no session to keep.
    const { listenPort, privateKey } = applied.changes?.device ?? {};
    const portChanged = listenPort !== undefined && privateKey === undefined;
    if (applied.addressChanged || portChanged)
      for (const publicKey of planned.knowing) this.#toAnnounce.add(publicKey);
    for (const change of applied.changes?.device?.peers ?? [])
      if (change.kind === "update" && change.endpoint !== undefined) this.#openNatFor(change.publicKey);
    this.#requestPoll(0);
  }

  /** Like `track` for a few peers. It polls only if one of them needs it. */
  patch({ plan, tunnels }: PathChange): void {
    this.#learned.recordReports(plan.topology.publishedEndpoints, this.#unixSeconds);
    for (const { peer, choice, isInboundOnly, hasMoved } of tunnels) {
      const now = this.#deps.clock.elapsed();
      const { needsContact, needsPoll } = this.#planned.patch(peer, isInboundOnly, choice, now);
      if (needsContact) this.#tryEndpoints([peer.publicKey]);
      if (hasMoved) this.#openNatFor(peer.publicKey);
      if (needsPoll || this.#toAnnounce.size > 0) this.#requestPoll(0);
    }
  }

  /** Like `track` after a change of leaders, which moves no endpoint. */
  trackLeaders(topology: Topology): void {
    this.#planned.trackLeaders(topology);
  }

  /**
   * Moves a tunnel to a relay or away from one, without waiting for a plan. The plan follows.
   * @throws DeviceError
   */
  async move(publicKey: PublicKey, to: { endpoint: SocketEndpoint; isRelay: boolean }, signal: AbortSignal) {
    const { device, clock } = this.#deps;
    const rotation = this.#planned.rotations.get(publicKey);
    const { endpoint, isRelay } = to;
    const leaves = sameEndpoint(rotation?.relay, endpoint) ? undefined : rotation?.relay?.address;
    const hasSession = this.#records.get(publicKey)?.session === "current";
    if (isRelay) rotation?.useRelay(endpoint, clock.elapsed());
    if (isRelay) this.#onChange([publicKey]);
    await device.move({ publicKey, endpoint, hasSession, leaves }, signal);
    this.#requestPoll(0);
  }

  /** Gives every peer a new set of handshake retries. */
  restartHandshakes(): void {
    this.#planned.restartHandshakes();
    this.#requestPoll(POLL_MS);
  }

  get #unixSeconds(): number {
    return Math.floor(this.#deps.clock.now() / 1_000);
  }

  #tryEndpoints(publicKeys: readonly PublicKey[]): void {
    this.#deps.metrics.endpointAttempts.add(publicKeys.filter((key) => !this.#planned.isStandby(key)).length);
    for (const publicKey of publicKeys) this.#toAnnounce.add(publicKey);
  }

  /** A keepalive suggests a NAT in between, and the next one may be half a minute away from the new endpoint. */
  #openNatFor(publicKey: PublicKey): void {
    if (this.#planned.hasKeepalive(publicKey)) this.#toAnnounce.add(publicKey);
  }

  /** Concurrent callers share one reading, so a hung device does not collect them. */
  #read(): Promise<DeviceStatus | undefined> {
    this.#reading ??= this.#deps.host
      .readDevice()
      .then((device) => {
        if (device !== undefined) this.#record(device);
        return device;
      })
      .finally(() => {
        this.#reading = undefined;
      });
    return this.#reading;
  }

  #record({ peers }: DeviceStatus): void {
    this.#readAt = this.#deps.clock.elapsed();
    const isRelay = ({ address }: SocketEndpoint) => {
      // A LAN may overlap the subnet. A block is then not in use, and no peer has it.
      const block = this.#deps.relayBlocks?.find((each) => containsAddress(each, address));
      return (
        block !== undefined &&
        peers.some(({ allowedIPs }) => allowedIPs.some(({ text }) => text === block.text))
      );
    };
    this.#records = recordReading(this.#records, peers, this.#readAt, this.#unixSeconds, isRelay);
    // The other end may have moved a tunnel to a relay while this one saw no reason to poll.
    for (const { publicKey, isRelayed, heardAt } of this.#polling === "no" ? this.#records.values() : []) {
      const rotation = heardAt === this.#readAt ? this.#planned.rotations.get(publicKey) : undefined;
      if (rotation && isRelayed !== (rotation.relay !== undefined)) this.#requestPoll(0);
    }
  }

  /** If a poll is running, the next one is scheduled only when it ends, so that slow polls do not run back to back. */
  #requestPoll(delayMs: number): void {
    if (this.#polling === "no") this.#queue.addAfter(delayMs);
    else this.#polling = "and-again";
  }

  async #run(signal: AbortSignal): Promise<void> {
    const cpuBefore = process.cpuUsage();
    this.#polling = "yes";
    const isWaiting = await this.#poll(signal).catch((error: unknown) => {
      this.#deps.log.debug("cannot poll the WireGuard device", { error });
      return this.#toAnnounce.size > 0;
    });
    const { user, system } = process.cpuUsage(cpuBefore);
    this.#scheduleNext(isWaiting, (user + system) / 1_000);
  }

  #scheduleNext(isWaiting: boolean, cpuMs: number): void {
    if (this.#polling === "and-again") this.#queue.addAfter(POLL_MS);
    this.#polling = "no";
    const urgency = isWaiting ? "waiting" : this.#planned.rotationUrgency;
    // The CPU time includes whatever ran meanwhile, and one slow poll must not cause a long idle pause.
    const costMs = urgency === "waiting" ? cpuMs : Math.min(cpuMs, this.#previousCpuMs);
    this.#previousCpuMs = cpuMs;
    if (urgency === "none") return;
    const { pauseMs, cpuShare } = PACES[urgency];
    this.#queue.addAfter(Math.max(pauseMs, costMs / cpuShare));
  }

  /** Returns whether anything is outstanding. */
  async #poll(signal: AbortSignal): Promise<boolean> {
    if (!this.#planned.isEmpty && (await this.#read()) === undefined) return false;
    const progressed = this.#planned.rotate(this.#records);
    if (progressed.length > 0) this.#onChange(progressed);
    const { retry, hasEndpointChanged, isWaiting } = this.#planned.poll(this.#records);
    this.#deps.metrics.silentPeers.set(this.unresponsive.size);
    if (hasEndpointChanged) this.#onChange();
    this.#deps.onPoll?.();
    // A retry sends a handshake itself, and WireGuard ignores one that follows another within 20 ms.
    for (const key of retry) if (this.#records.get(key)?.session === "none") this.#toAnnounce.delete(key);
    if (this.#toAnnounce.size > 0) await this.#announce(signal);
    if (retry.length > 0) await this.#deps.device.renew(retry, signal);
    return isWaiting || this.#toAnnounce.size > 0;
  }

  /** The requests are cleared first, so that those made meanwhile are kept, and restored on failure. */
  async #announce(signal: AbortSignal): Promise<void> {
    const publicKeys = this.#toAnnounce;
    this.#toAnnounce = new Set();
    try {
      await this.#deps.device.announce(publicKeys, signal);
    } catch (error) {
      for (const publicKey of publicKeys) this.#toAnnounce.add(publicKey);
      throw error;
    }
  }
}
