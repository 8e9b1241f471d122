/** Writes the `Accepted` condition of Peers at a limited rate. */
import {
  ApiRetryPolicy,
  isConflict,
  isForbidden,
  isNotFound,
  type KubeClient,
  PEERS,
  type RawObject,
  StatusError,
} from "../../kube/index.ts";
import { type Clock, WorkQueue, withTimeout } from "../../runtime/index.ts";
import { timeText } from "../../text/index.ts";
import { ACCEPTED, isSameCondition, type StatusUpdate, type WatchedPeer } from "./peer-condition.ts";

/** How long an update must be needed before it is written, so that transient states are skipped. */
const SETTLE_MS = 5_000;

/** The minimum time between writes to one Peer. Every write is sent to every agent. */
const COOLDOWN_MS = 60_000;

/** At this rate, a thousand Peers without a status take just over three minutes. */
const BATCH_INTERVAL_MS = 1_000;
const BATCH_SIZE = 5;

/** The retry delay for errors that only an administrator can fix. */
const UNAVAILABLE_MS = 60 * 60_000;

const WRITE_TIMEOUT_MS = 10_000;

export interface PeerStatusWriterOptions {
  readonly client: Pick<KubeClient, "patchStatus">;
  /** The live cache, so that an update that another agent has written meanwhile is not repeated. */
  readonly peers: { items(): ReadonlyMap<string, WatchedPeer> };
  readonly clock: Clock;
  /** Checked before each write. */
  readonly mayWrite: () => boolean;
  readonly onWritten: () => void;
  /** Writing is forbidden or, if `error` is undefined, the CRD has no status. */
  readonly onUnavailable: (error: unknown) => void;
  readonly onFailure: (error: unknown, retryInMs: number) => void;
}

/** Times are monotonic milliseconds. */
export class PeerStatusWriter {
  readonly #options: PeerStatusWriterOptions;
  readonly #queue: WorkQueue;
  #pending: ReadonlyMap<string, { readonly update: StatusUpdate; readonly settledAt: number }> = new Map();
  readonly #cooldownUntil = new Map<string, number>();
  #unavailableUntil = 0;

  constructor(options: PeerStatusWriterOptions) {
    this.#options = options;
    const retries = new ApiRetryPolicy(Math.random);
    this.#queue = new WorkQueue({
      clock: options.clock,
      reconcile: (_key, signal) => this.#writeBatch(signal),
      retryPolicy: () => ({
        failed: (error, at) => BATCH_INTERVAL_MS + retries.failed(error, at),
        succeeded: () => retries.succeeded(),
      }),
      onFailure: options.onFailure,
    });
    this.#queue.start();
  }

  /** Replaces the pending updates. A new one waits for as long as `settleMs` says. */
  setUpdates(updates: readonly StatusUpdate[], settleMs = (_update: StatusUpdate) => SETTLE_MS): void {
    const now = this.#options.clock.elapsed();
    const previous = this.#pending;
    this.#pending = new Map(
      updates.map((update) => [
        update.name,
        { update, settledAt: previous.get(update.name)?.settledAt ?? now + settleMs(update) },
      ]),
    );
    for (const [name, until] of this.#cooldownUntil) if (until <= now) this.#cooldownUntil.delete(name);
  }

  /** 0 if a write is due now; undefined if none is pending. */
  get nextWriteInMs(): number | undefined {
    let first = Infinity;
    for (const { update, settledAt } of this.#pending.values())
      first = Math.min(first, this.#dueAt(update, settledAt));
    return first === Infinity ? undefined : Math.max(0, first - this.#options.clock.elapsed());
  }

  start(): void {
    this.#queue.add();
  }

  /** The writer can be started again. */
  stop(): Promise<void> {
    return this.#queue.remove();
  }

  #dueAt({ name, replaces }: StatusUpdate, settledAt: number): number {
    if (!isSameCondition(this.#options.peers.items().get(name)?.condition, replaces)) return Infinity;
    return Math.max(settledAt, this.#cooldownUntil.get(name) ?? 0, this.#unavailableUntil);
  }

  async #writeBatch(signal: AbortSignal): Promise<void> {
    const { clock, mayWrite } = this.#options;
    let writes = 0;
    for (const { update, settledAt } of this.#pending.values()) {
      if (writes === BATCH_SIZE || signal.aborted || !mayWrite()) break;
      if (clock.elapsed() < this.#dueAt(update, settledAt)) continue;
      writes += 1;
      await this.#write(update, signal);
    }
    if (!signal.aborted) this.#queue.addAfter(BATCH_INTERVAL_MS);
  }

  async #write(update: StatusUpdate, signal: AbortSignal): Promise<void> {
    const { client, clock, onWritten } = this.#options;
    const { name, uid, condition } = update;
    const lastTransitionTime = update.lastTransitionTime || timeText(clock.now());
    // The UID makes the write fail if the Peer was recreated under the same name.
    const body = {
      metadata: { uid },
      status: { conditions: [{ type: ACCEPTED, ...condition, lastTransitionTime }] },
    };
    this.#cooldownUntil.set(name, clock.elapsed() + COOLDOWN_MS);
    try {
      const stored: RawObject = await withTimeout(
        { clock, milliseconds: WRITE_TIMEOUT_MS, signal },
        (limited) => client.patchStatus(PEERS, name, body, { kind: "merge", signal: limited }),
      );
      if (stored.status === undefined) this.#markUnavailable(undefined);
      else onWritten();
    } catch (error) {
      if (isForbidden(error)) this.#markUnavailable(error);
      else if (isSubresourceMissing(error)) this.#markUnavailable(undefined);
      else if (error instanceof StatusError && error.status === 422) {
        // Before 1.30, the API server rejects every write to an object that predates and violates a CRD rule.
        this.#cooldownUntil.set(name, clock.elapsed() + UNAVAILABLE_MS);
      } else if (!isNotFound(error) && !isConflict(error)) throw error;
    }
  }

  #markUnavailable(error: unknown): void {
    this.#unavailableUntil = this.#options.clock.elapsed() + UNAVAILABLE_MS;
    this.#options.onUnavailable(error);
  }
}

/** Both a deleted Peer and a missing subresource give 404, and only the message distinguishes them. */
function isSubresourceMissing(error: unknown): boolean {
  return isNotFound(error) && /could not find the requested resource/.test(String(error));
}
