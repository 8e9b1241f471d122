import { type EndpointChoice, type EndpointProgress, remoteEnds, type Topology } from "../../mesh/index.ts";
import { WorkQueue } from "../../runtime/index.ts";
import {
  type AppliedDevice,
  type DeviceConfig,
  type DeviceStatus,
  type PeerConfig,
  type PublicKey,
  toAppliedDevice,
} from "../../wireguard/index.ts";
import type { AgentDependencies } from "../dependencies.ts";
import { EndpointRotation } from "./endpoint-rotation.ts";
import {
  type EndpointSnapshot,
  endpointsChanged,
  HandshakeRetries,
  peersAwaitingHandshake,
  snapshotEndpoints,
  UnresponsivePeers,
} from "./handshakes.ts";
import { type StandbyPeers, standbyPeers } from "./standby-peers.ts";

/** Also bounds the delay until a learned endpoint is published, unless polls are expensive. */
const POLL_MS = 1_000;

/**
 * The pause after a poll is at least this multiple of its CPU time, which limits polling to 5% of a core.
 * That is under a second for up to about 1,000 peers, and about four seconds for 5,000.
 */
const PAUSE_PER_CPU_TIME = 20;

/** While all tunnels work, but some could move to another endpoint. Limited to 0.1% of a core. */
const IDLE_POLL_MS = 2_000;
const IDLE_PAUSE_PER_CPU_TIME = 1_000;

/** While only standby tunnels need watching. Limited to 0.05% of a core. */
const STANDBY_POLL_MS = 6_000;
const STANDBY_PAUSE_PER_CPU_TIME = 2_000;

/** A standby may stay unreachable for good, for example if a firewall admits only the leader. */
const STANDBY_HANDSHAKE_POLLS = 15;

/** One peer that was planned again without the rest of the device. */
export interface TunnelPatch {
  readonly peer: PeerConfig;
  /** Undefined for a Peer. */
  readonly choice?: EndpointChoice | undefined;
  readonly isInboundOnly: boolean;
  readonly hasMoved: boolean;
}

type Dependencies = Pick<AgentDependencies, "host" | "device" | "clock" | "log" | "metrics">;

/**
 * Polls the WireGuard device, which emits no events: after each reconcile, and every second while a handshake
 * is outstanding. It also speeds up handshakes for new peers and after address changes, and feeds the
 * endpoint rotation.
 */
export class DeviceWatch {
  readonly #deps: Dependencies;
  readonly #onEndpointChange: (publicKeys?: readonly PublicKey[]) => void;
  readonly #queue: WorkQueue;
  readonly #retries = new HandshakeRetries();
  readonly #activity = new UnresponsivePeers();
  readonly #rotation = new EndpointRotation();
  #unresponsive: ReadonlySet<PublicKey> = new Set();
  #planned: AppliedDevice | undefined;
  #inboundOnly: ReadonlySet<PublicKey> = new Set();
  #roaming: ReadonlySet<PublicKey> = new Set();
  #standby: StandbyPeers = { all: new Set(), unknowing: new Set() };
  #endpoints: EndpointSnapshot = new Map();
  #previousCpuMs = 0;
  #isPolling = false;
  #requestedDuringPoll = false;
  #announceToAll = false;
  #announceTo = new Set<PublicKey>();

  /**
   * @param onEndpointChange called when an endpoint was learned, moved or lost, or the next one is due. If it
   * gets keys, only the progress of those tunnels has changed.
   */
  constructor(deps: Dependencies, onEndpointChange: (publicKeys?: readonly PublicKey[]) => void) {
    this.#deps = deps;
    this.#onEndpointChange = onEndpointChange;
    this.#queue = new WorkQueue({
      clock: deps.clock,
      reconcile: (_key, signal) => this.#run(signal),
      retryPolicy: () => ({ failed: () => POLL_MS, succeeded() {} }),
    });
    this.#queue.start();
  }

  /** The peers that should have answered, as of the last poll. */
  get unresponsive(): ReadonlySet<PublicKey> {
    return this.#unresponsive;
  }

  /** Which endpoints have answered or failed, as of the last read of the device. */
  get progress(): ReadonlyMap<PublicKey, EndpointProgress> {
    return this.#rotation.progress;
  }

  /** Which endpoints have answered or failed, including what a reconcile has just read from the device. */
  endpointProgress(device: DeviceStatus | undefined): ReadonlyMap<PublicKey, EndpointProgress> {
    this.#observeEndpoints(device);
    return this.#rotation.progress;
  }

  /** Records the endpoints that a reconcile has configured. Call it before `update`. */
  trackEndpoints(topology: Topology): void {
    this.trackLeaders(topology);
    const choices = remoteEnds(topology).map((end) => [end.node.publicKey, end] as const);
    const toContact = this.#rotation.plan(choices, this.#deps.clock.elapsed());
    this.#contact(toContact);
  }

  /** Records which tunnels carry traffic. Enough after a change of leaders, which moves no endpoint. */
  trackLeaders(topology: Topology): void {
    const standby = standbyPeers(topology);
    this.#standby = standby;
    this.#unresponsive = new Set([...this.#unresponsive].filter((key) => !standby.all.has(key)));
  }

  /** Like `trackEndpoints` and `update` for a few peers. It polls only if one of them needs it. */
  patch(tunnels: readonly TunnelPatch[]): void {
    if (this.#planned === undefined) return;
    const peers = [...this.#planned.peers];
    let needsPoll = false;
    for (const { peer, choice, isInboundOnly, hasMoved } of tunnels) {
      const { publicKey } = peer;
      const index = peers.findIndex((each) => each.publicKey === publicKey);
      const [applied] = toAppliedDevice({ listenPort: 0, peers: [peer] }).peers;
      if (index < 0 || applied === undefined) continue;
      peers[index] = applied;
      if (isInboundOnly !== this.#inboundOnly.has(publicKey))
        this.#inboundOnly = new Set(
          isInboundOnly
            ? [...this.#inboundOnly, publicKey]
            : [...this.#inboundOnly].filter((key) => key !== publicKey),
        );
      const trial = choice && this.#rotation.planOne(publicKey, choice, this.#deps.clock.elapsed());
      if (trial?.needsContact) this.#contact([publicKey]);
      if (hasMoved && peer.persistentKeepalive > 0) this.announceTo([publicKey]);
      needsPoll ||= trial === undefined || trial.isWaiting;
    }
    this.#planned = { ...this.#planned, peers };
    if (needsPoll || this.#hasAnnouncements) this.#requestPoll(0);
  }

  #contact(publicKeys: readonly PublicKey[]): void {
    this.#deps.metrics.endpointAttempts.add(publicKeys.filter((key) => !this.#standby.all.has(key)).length);
    this.announceTo(publicKeys);
  }

  /**
   * Sets the desired device after a reconcile, and polls.
   * @param inboundOnly peers that cannot be reached first, and so get no handshake retries. A retry recreates
   * the peer; if that discards a handshake that the peer has just initiated, the peer takes 15 s to notice.
   * @param roaming peers without a configured endpoint
   */
  update(
    device: DeviceConfig | undefined,
    inboundOnly: ReadonlySet<PublicKey> = new Set(),
    roaming: ReadonlySet<PublicKey> = new Set(),
  ): void {
    this.#planned = device && toAppliedDevice(device);
    this.#inboundOnly = inboundOnly;
    this.#roaming = roaming;
    this.#requestPoll(0);
  }

  /** Gives every peer a new set of handshake retries. */
  restartHandshakes(): void {
    this.#retries.reset();
    this.#requestPoll(POLL_MS);
  }

  /**
   * Sends a packet to every peer in the next poll, so that they learn this host's new address. Otherwise they
   * use the old one until the annotation is updated or they miss replies for 15 s.
   */
  announceToAll(): void {
    this.#announceToAll = true;
  }

  /**
   * Sends a packet to these peers in the next poll, to open a local NAT for their new endpoints. The next
   * keepalive may be half a minute away.
   */
  announceTo(publicKeys: Iterable<PublicKey>): void {
    for (const key of publicKeys) this.#announceTo.add(key);
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  get #hasAnnouncements(): boolean {
    return this.#announceToAll || this.#announceTo.size > 0;
  }

  /** A request during a poll waits for the pause after it, so that slow polls do not run back to back. */
  #requestPoll(delayMs: number): void {
    if (this.#isPolling) this.#requestedDuringPoll = true;
    else this.#queue.addAfter(delayMs);
  }

  async #run(signal: AbortSignal): Promise<void> {
    const cpuBefore = process.cpuUsage();
    this.#isPolling = true;
    this.#requestedDuringPoll = false;
    const pollAgain = await this.#poll(signal).catch((error: unknown) => {
      this.#deps.log.debug("cannot poll the WireGuard device", { error });
      return this.#hasAnnouncements;
    });
    this.#isPolling = false;
    const { user, system } = process.cpuUsage(cpuBefore);
    if (this.#requestedDuringPoll) this.#queue.addAfter(POLL_MS);
    const cpuMs = (user + system) / 1_000;
    // The CPU time includes whatever ran meanwhile, and one slow poll must not cause a long idle pause.
    const usualMs = Math.min(cpuMs, this.#previousCpuMs);
    this.#previousCpuMs = cpuMs;
    const urgency = pollAgain ? "waiting" : this.#rotation.urgency(this.#standby.all);
    if (urgency === "waiting") this.#queue.addAfter(Math.max(POLL_MS, cpuMs * PAUSE_PER_CPU_TIME));
    if (urgency === "idle") this.#queue.addAfter(Math.max(IDLE_POLL_MS, usualMs * IDLE_PAUSE_PER_CPU_TIME));
    if (urgency === "standby")
      this.#queue.addAfter(Math.max(STANDBY_POLL_MS, usualMs * STANDBY_PAUSE_PER_CPU_TIME));
  }

  #observeEndpoints(device: DeviceStatus | undefined): PublicKey[] {
    const { clock } = this.#deps;
    return this.#rotation.observe(device, clock.elapsed(), clock.now() / 1000);
  }

  /** Returns whether anything is outstanding. */
  async #poll(signal: AbortSignal): Promise<boolean> {
    const { host, device, metrics, clock } = this.#deps;
    const planned = this.#planned;
    if (planned === undefined) {
      this.#unresponsive = new Set();
      metrics.silentPeers.set(0);
      return false;
    }
    const observed = await host.readDevice();
    if (observed === undefined) return false;
    const progressed = this.#observeEndpoints(observed);
    if (progressed.length > 0) this.#onEndpointChange(progressed);
    const { all: standby, unknowing } = this.#standby;
    const now = clock.now() / 1000;
    this.#unresponsive = this.#activity.find(planned, observed, new Set([...this.#roaming, ...standby]), now);
    metrics.silentPeers.set(this.#unresponsive.size);
    const endpoints = snapshotEndpoints(planned, observed, now);
    if (endpointsChanged(this.#endpoints, endpoints)) this.#onEndpointChange();
    this.#endpoints = endpoints;
    const awaited = peersAwaitingHandshake(planned, observed, now).filter((key) => !unknowing.has(key));
    const due = this.#retries.next(awaited, this.#inboundOnly);
    // A retry sends a handshake itself, and WireGuard ignores one that follows another within 20 ms.
    const retried = new Set(due);
    for (const { publicKey, latestHandshake } of observed.peers) {
      if (latestHandshake === 0 && retried.has(publicKey)) this.#announceTo.delete(publicKey);
    }
    if (this.#hasAnnouncements) await this.#announce(planned, signal);
    if (due.length > 0) await device.renew(due, signal);
    const isUrgent = (key: PublicKey) =>
      !standby.has(key) || this.#retries.polls(key) < STANDBY_HANDSHAKE_POLLS;
    return awaited.some(isUrgent) || this.#unresponsive.size > 0 || this.#hasAnnouncements;
  }

  /** The requests are cleared first, so that those made meanwhile are kept, and restored on failure. */
  async #announce(planned: AppliedDevice, signal: AbortSignal): Promise<void> {
    const toAll = this.#announceToAll;
    const keys = this.#announceTo;
    this.#announceToAll = false;
    this.#announceTo = new Set();
    try {
      await this.#deps.device.announce(
        toAll
          ? planned.peers.map(({ publicKey }) => publicKey).filter((key) => !this.#standby.unknowing.has(key))
          : keys,
        signal,
      );
    } catch (error) {
      this.#announceToAll ||= toAll;
      this.announceTo(keys);
      throw error;
    }
  }
}
