import { type EndpointProgress, remoteSegments, type Topology } from "../../mesh/index.ts";
import { WorkQueue } from "../../runtime/index.ts";
import {
  type AppliedDevice,
  type DeviceConfig,
  type DeviceStatus,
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

/** Also bounds the delay until a learned endpoint is published, unless polls are expensive. */
const POLL_MS = 1_000;

/**
 * The pause after a poll is at least this multiple of its CPU time, which limits polling to 5% of a core.
 * That is under a second for up to about 1,000 peers, and about four seconds for 5,000.
 */
const PAUSE_PER_CPU_TIME = 20;

/** While all tunnels work, but some could move to another endpoint. Limited to 0.5% of a core. */
const IDLE_POLL_MS = 2_000;
const IDLE_PAUSE_PER_CPU_TIME = 200;

type Dependencies = Pick<AgentDependencies, "host" | "device" | "clock" | "log" | "metrics">;

/**
 * Polls the WireGuard device, which emits no events: after each reconcile, and every second while a handshake
 * is outstanding. It also speeds up handshakes for new peers and after address changes, and feeds the
 * endpoint rotation.
 */
export class DeviceWatch {
  readonly #deps: Dependencies;
  readonly #onEndpointChange: () => void;
  readonly #queue: WorkQueue;
  readonly #retries = new HandshakeRetries();
  readonly #activity = new UnresponsivePeers();
  readonly #rotation = new EndpointRotation();
  #unresponsive: ReadonlySet<PublicKey> = new Set();
  #planned: AppliedDevice | undefined;
  #inboundOnly: ReadonlySet<PublicKey> = new Set();
  #roaming: ReadonlySet<PublicKey> = new Set();
  #endpoints: EndpointSnapshot = new Map();
  #isPolling = false;
  #requestedDuringPoll = false;
  #announceToAll = false;
  #announceTo = new Set<PublicKey>();

  /** @param onEndpointChange called when an endpoint was learned, moved or lost, or the next one is due */
  constructor(deps: Dependencies, onEndpointChange: () => void) {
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

  /** Which endpoints have answered or failed, including what a reconcile has just read from the device. */
  endpointProgress(device: DeviceStatus | undefined): ReadonlyMap<PublicKey, EndpointProgress> {
    this.#observeEndpoints(device);
    return this.#rotation.progress;
  }

  /** Records the endpoints that a reconcile has configured. Call it before `update`. */
  trackEndpoints(topology: Topology): void {
    const segments = topology.leader ? remoteSegments(topology) : [];
    const choices = segments.map((segment) => [segment.leader.publicKey, segment] as const);
    const toContact = this.#rotation.plan(choices, this.#deps.clock.elapsed());
    this.#deps.metrics.endpointAttempts.add(toContact.length);
    this.announceTo(toContact);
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
    if (pollAgain || this.#rotation.isWaiting)
      this.#queue.addAfter(Math.max(POLL_MS, cpuMs * PAUSE_PER_CPU_TIME));
    else if (this.#rotation.hasAlternatives)
      this.#queue.addAfter(Math.max(IDLE_POLL_MS, cpuMs * IDLE_PAUSE_PER_CPU_TIME));
  }

  #observeEndpoints(device: DeviceStatus | undefined): boolean {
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
    if (this.#observeEndpoints(observed)) this.#onEndpointChange();
    const now = clock.now() / 1000;
    this.#unresponsive = this.#activity.find(planned, observed, this.#roaming, now);
    metrics.silentPeers.set(this.#unresponsive.size);
    const endpoints = snapshotEndpoints(planned, observed, now);
    if (endpointsChanged(this.#endpoints, endpoints)) this.#onEndpointChange();
    this.#endpoints = endpoints;
    const awaited = peersAwaitingHandshake(planned, observed, now);
    const due = this.#retries.next(awaited, this.#inboundOnly);
    // A retry sends a handshake itself, and WireGuard ignores one that follows another within 20 ms.
    const retried = new Set(due);
    for (const { publicKey, latestHandshake } of observed.peers) {
      if (latestHandshake === 0 && retried.has(publicKey)) this.#announceTo.delete(publicKey);
    }
    if (this.#hasAnnouncements) await this.#announce(planned, signal);
    if (due.length > 0) await device.renew(due, signal);
    return awaited.length > 0 || this.#unresponsive.size > 0 || this.#hasAnnouncements;
  }

  /** The requests are cleared first, so that those made meanwhile are kept, and restored on failure. */
  async #announce(planned: AppliedDevice, signal: AbortSignal): Promise<void> {
    const toAll = this.#announceToAll;
    const keys = this.#announceTo;
    this.#announceToAll = false;
    this.#announceTo = new Set();
    try {
      await this.#deps.device.announce(
        toAll ? planned.peers.map(({ publicKey }) => publicKey) : keys,
        signal,
      );
    } catch (error) {
      this.#announceToAll ||= toAll;
      this.announceTo(keys);
      throw error;
    }
  }
}
