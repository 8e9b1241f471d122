/** Leader election on a Lease, with the default timing of Kubernetes' own controllers. */

import { type Clock, sleep, systemClock, withTimeout } from "../../runtime/index.ts";
import type { KubeClient } from "../client/client.ts";
import { ignoreNotFound, isConflict } from "../errors.ts";
import type { LeaseObject } from "../objects.ts";
import { LEASES } from "../resources.ts";
import { ApiRetryPolicy } from "../retry.ts";

/** Other candidates may take a Lease that has not changed for this long. */
const LEASE_DURATION_MS = 15_000;

/** The leader steps down this long after its last renewal, which is before others may take the Lease. */
const RENEW_DEADLINE_MS = 10_000;

/** The interval between reads or renewals, with 20 % jitter. A released Lease is taken within 3 s. */
const RETRY_PERIOD_MS = 2_000;

/** The timeout of one attempt by a candidate that is not the leader. */
const ACQUIRE_TIMEOUT_MS = 10_000;

/** Short, because a failed release only makes the other candidates wait for the Lease to expire. */
const RELEASE_TIMEOUT_MS = 2_000;

export interface ElectorOptions {
  readonly client: Pick<KubeClient, "get" | "create" | "patch">;
  readonly namespace: string;
  /** The name of the Lease, which is created if it does not exist. */
  readonly name: string;
  /** Must be unique to this process. `kubectl get lease` shows it. */
  readonly identity: string;
  /** Called when this candidate gains or loses leadership. */
  readonly onChange?: ((leading: boolean) => void) | undefined;
  /** Called when a read, renewal or release fails. The elector keeps trying while it runs. */
  readonly onFailure?: ((error: unknown, retryInMs: number) => void) | undefined;
  /** Called after each successful attempt. `wrote` is true if it acquired or renewed the Lease. */
  readonly onContact?: ((wrote: boolean) => void) | undefined;
  readonly clock?: Clock | undefined;
  /** Uniform in [0, 1). @default Math.random */
  readonly random?: (() => number) | undefined;
}

/**
 * A candidate for one Lease. At most one candidate leads at a time, provided that their clocks run at about
 * the same rate. The clocks need not agree. Requires `get`, `create` and `patch` on Leases in the namespace.
 */
export interface Elector {
  /**
   * Check this before each write. It turns false exactly at the renew deadline, even if the process was
   * suspended and no timer has fired yet.
   */
  readonly leading: boolean;
  /** The last observed holder of the Lease. */
  readonly holder: string | undefined;
  start(): void;
  /** Steps down and releases the Lease. The elector can be started again. */
  stop(): Promise<void>;
}

/** Makes no request before `start`. */
export function createElector(options: ElectorOptions): Elector {
  return new LeaseElector(options);
}

class LeaseElector implements Elector {
  readonly #options: ElectorOptions;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #observed = new ObservedLease();
  /** False after a failed request, when the observed Lease may be out of date. */
  #isCurrent = false;
  /** When the last successful renewal was sent. Undefined if this candidate does not hold the Lease. */
  #renewed: Moment | undefined;
  /** Whether the Lease may name this candidate. A request that timed out may still have been applied. */
  #mayHold = false;
  #reportedLeading = false;
  #run: { abort: AbortController; done: Promise<void> } | undefined;

  constructor(options: ElectorOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#random = options.random ?? Math.random;
  }

  get leading(): boolean {
    return this.#msLeft > 0 && this.#run?.abort.signal.aborted === false;
  }

  get holder(): string | undefined {
    return this.#observed.holder;
  }

  start(): void {
    if (this.#run?.abort.signal.aborted === false) return;
    const before = this.#run?.done ?? Promise.resolve();
    const abort = new AbortController();
    this.#run = { abort, done: before.then(() => this.#loop(abort.signal)) };
  }

  async stop(): Promise<void> {
    const run = this.#run;
    if (run === undefined) return;
    run.abort.abort();
    this.#reportChange();
    await run.done;
    if (this.#run === run) this.#run = undefined;
  }

  async #loop(signal: AbortSignal): Promise<void> {
    const retry = new ApiRetryPolicy(this.#random, true);
    while (!signal.aborted) {
      let delay = RETRY_PERIOD_MS * (0.8 + 0.4 * this.#random());
      try {
        const wrote = await this.#tryAcquireOrRenew(signal);
        retry.succeeded();
        this.#options.onContact?.(wrote);
      } catch (error) {
        this.#isCurrent = false;
        if (signal.aborted) break;
        if (!isConflict(error)) {
          const backoff = retry.failed(error, this.#clock.elapsed());
          // The leader does not back off, because it must renew before the deadline.
          if (!this.leading) delay = Math.max(delay, backoff);
          this.#options.onFailure?.(error, delay);
        }
      }
      this.#reportChange();
      await sleep(this.#clock, this.leading ? Math.min(delay, this.#msLeft) : delay, signal).catch(() => {});
      this.#reportChange();
    }
    await this.#release();
  }

  /** Reads the Lease if necessary, and acquires or renews it if possible. Resolves to whether it wrote. */
  #tryAcquireOrRenew(signal: AbortSignal): Promise<boolean> {
    const limit = this.leading ? this.#msLeft : ACQUIRE_TIMEOUT_MS;
    return this.#withTimeout(limit, signal, async (limited) => {
      if (!this.leading || !this.#isCurrent) await this.#read(limited);
      const isFree = this.#observed.isFreeFor(this.#options.identity, this.#clock.elapsed());
      if (isFree) await this.#write(limited);
      return isFree;
    });
  }

  async #read(signal: AbortSignal): Promise<void> {
    const { client, namespace, name, identity } = this.#options;
    const lease = await client.get(LEASES, name, { namespace, signal }).catch(ignoreNotFound);
    this.#observe(lease);
    if (lease !== undefined && this.#observed.holder !== identity) this.#renewed = undefined;
  }

  /** The resource version makes the write fail with a conflict if another candidate wrote first. */
  async #write(signal: AbortSignal): Promise<void> {
    const { client, namespace, name } = this.#options;
    const sent = this.#moment();
    const spec = this.#desiredSpec();
    const { lease } = this.#observed;
    this.#mayHold = true;
    const written =
      lease === undefined
        ? await client.create(LEASES, { metadata: { name, namespace }, spec }, { signal })
        : await client.patch(
            LEASES,
            name,
            { metadata: { resourceVersion: lease.metadata.resourceVersion }, spec },
            { kind: "merge", namespace, signal },
          );
    this.#renewed = sent;
    this.#observe(written);
  }

  #desiredSpec(): NonNullable<LeaseObject["spec"]> {
    const { identity } = this.#options;
    const before = this.#observed.lease?.spec;
    const now = microTime(this.#clock.now());
    const isHolder = before?.holderIdentity === identity;
    const transitions = before?.leaseTransitions ?? 0;
    return {
      holderIdentity: identity,
      leaseDurationSeconds: LEASE_DURATION_MS / 1000,
      renewTime: now,
      acquireTime: isHolder ? before.acquireTime : now,
      leaseTransitions: before === undefined || isHolder ? transitions : transitions + 1,
    };
  }

  async #release(): Promise<void> {
    this.#renewed = undefined;
    if (!this.#mayHold) return;
    const { client, namespace, name, identity, onFailure } = this.#options;
    try {
      await this.#withTimeout(RELEASE_TIMEOUT_MS, undefined, async (signal) => {
        if (!this.#isCurrent) await this.#read(signal);
        const { lease, holder } = this.#observed;
        if (lease === undefined || holder !== identity) return;
        const { resourceVersion } = lease.metadata;
        const body = { metadata: { resourceVersion }, spec: { holderIdentity: null } };
        this.#observe(await client.patch(LEASES, name, body, { kind: "merge", namespace, signal }));
      });
      this.#mayHold = false;
    } catch (error) {
      this.#isCurrent = false;
      if (!isConflict(error)) onFailure?.(error, LEASE_DURATION_MS);
    }
  }

  #observe(lease: LeaseObject | undefined): void {
    this.#observed.update(lease, this.#clock.elapsed());
    this.#isCurrent = true;
  }

  #reportChange(): void {
    if (this.#reportedLeading === this.leading) return;
    this.#reportedLeading = this.leading;
    this.#options.onChange?.(this.leading);
  }

  /**
   * The time until the renew deadline, by whichever clock has advanced more. The monotonic clock stops while
   * the machine is suspended, and the wall clock can be set back.
   */
  get #msLeft(): number {
    if (this.#renewed === undefined) return 0;
    const { elapsed, now } = this.#moment();
    return RENEW_DEADLINE_MS - Math.max(elapsed - this.#renewed.elapsed, now - this.#renewed.now);
  }

  #moment(): Moment {
    return { elapsed: this.#clock.elapsed(), now: this.#clock.now() };
  }

  #withTimeout<T>(
    milliseconds: number,
    signal: AbortSignal | undefined,
    action: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const reason = new LeaseTimeoutError(milliseconds);
    return withTimeout({ clock: this.#clock, milliseconds, reason, signal }, action);
  }
}

interface Moment {
  readonly elapsed: number;
  readonly now: number;
}

class LeaseTimeoutError extends Error {
  readonly code = "lease-timeout";

  constructor(milliseconds: number) {
    super(
      `cannot read or update the Lease: no response from the API server in ${Math.round(milliseconds)} ms`,
    );
  }
}

/** Formats a Kubernetes MicroTime: RFC 3339 with microseconds. */
function microTime(milliseconds: number): string {
  return new Date(milliseconds).toISOString().replace("Z", "000Z");
}

/**
 * The last observed state of a Lease. It expires when it has not changed for its duration on the local clock.
 * The timestamps in it are ignored, because the clocks of different hosts may disagree.
 */
class ObservedLease {
  #lease: LeaseObject | undefined;
  #changedAt = 0;

  /** Undefined if the Lease does not exist. */
  get lease(): LeaseObject | undefined {
    return this.#lease;
  }

  get holder(): string | undefined {
    return this.#lease?.spec?.holderIdentity || undefined;
  }

  /** @param at monotonic time */
  update(lease: LeaseObject | undefined, at: number): void {
    if (recordOf(lease) !== recordOf(this.#lease)) this.#changedAt = at;
    this.#lease = lease;
  }

  /** Whether `identity` may acquire or renew the Lease. */
  isFreeFor(identity: string, at: number): boolean {
    const { holder } = this;
    if (holder === undefined || holder === identity) return true;
    const seconds = this.#lease?.spec?.leaseDurationSeconds ?? LEASE_DURATION_MS / 1000;
    return at - this.#changedAt >= seconds * 1000;
  }
}

/** Changes with every renewal. */
function recordOf(lease: LeaseObject | undefined): string {
  return lease === undefined ? "" : JSON.stringify([lease.metadata.uid, lease.spec]);
}
