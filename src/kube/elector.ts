/** One of several: candidates compete for a Lease, and who holds it leads. Times are those that Kubernetes' own controllers use. */

import { type Clock, sleep, systemClock, withTimeout } from "../runtime/index.ts";
import { backoff, pauseUntilGranted } from "./backoff.ts";
import type { KubeClient } from "./client.ts";
import { isConflict, isForbidden, isNotFound } from "./errors.ts";
import { LeaseSight } from "./lease-sight.ts";
import type { LeaseObject } from "./objects.ts";
import { LEASES } from "./resources.ts";

/** After so long without a sign of the holder others may take the Lease: a crash costs this and one look. */
const LEASE_MS = 15_000;

/** A holder that cannot renew stops to lead so long after its last renewal: before others may take it, whatever a request takes. */
const RENEW_WITHIN_MS = 10_000;

/** Pause between two looks or renewals, 20 % up or down: a Lease that was given back is taken within 3 s. */
const RETRY_MS = 2_000;

/** Longest a look of who does not lead may take. */
const LOOK_TIMEOUT_MS = 10_000;

/** What is given to the release of a Lease at a stop: without it others wait for `LEASE_MS`, which harms nobody. */
const RELEASE_TIMEOUT_MS = 2_000;

export interface ElectorOptions {
  readonly client: Pick<KubeClient, "get" | "create" | "patch">;
  readonly namespace: string;
  /** Of the Lease; it is made where there is none. */
  readonly name: string;
  /** Unique to this process, and readable: `kubectl get lease` shows it. */
  readonly identity: string;
  /** Leads from now on, or no longer. */
  readonly onChange?: ((leading: boolean) => void) | undefined;
  /** A look, renewal or release failed; the next follows by itself. */
  readonly onFailure?: ((error: unknown, retryInMs: number) => void) | undefined;
  /** A look succeeded; `wrote` says that it ended in a write. */
  readonly onContact?: ((wrote: boolean) => void) | undefined;
  readonly clock?: Clock | undefined;
  /** Uniform in [0, 1). @default Math.random */
  readonly random?: (() => number) | undefined;
}

/**
 * Competes for one Lease. At most one candidate leads at a time, as long as clocks run at about the same speed; what time it is on them
 * does not matter. Needs `get`, `create` and `patch` on Leases in that namespace.
 */
export interface Elector {
  /** Whether this one leads now. Ask before each act: it is false at the deadline itself, also after a pause of the whole process. */
  readonly leading: boolean;
  /** Who holds the Lease as far as is known. */
  readonly holder: string | undefined;
  start(): void;
  /** Leads no longer, and gives the Lease back, so that others take it at their next look. Can be started again. */
  stop(): Promise<void>;
}

/** Makes a candidate; nothing is asked before `start`. */
export function createElector(options: ElectorOptions): Elector {
  return new LeaseElector(options);
}

class LeaseElector implements Elector {
  readonly #options: ElectorOptions;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #sight = new LeaseSight();
  /** Whether what was seen last is what the server has, as far as one can know. */
  #isCurrent = false;
  /** When the last renewal that came through was sent; undefined: not held. */
  #renewed: Moment | undefined;
  /** Whether the Lease may bear our name: a request that was given up may have been carried out. */
  #mayHold = false;
  #told = false;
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
    return this.#sight.holder;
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
    this.#tell();
    await run.done;
    if (this.#run === run) this.#run = undefined;
  }

  async #loop(signal: AbortSignal): Promise<void> {
    let failures = 0;
    while (!signal.aborted) {
      let rest = RETRY_MS * (0.8 + 0.4 * this.#random());
      try {
        const wrote = await this.#round(signal);
        failures = 0;
        this.#options.onContact?.(wrote);
      } catch (error) {
        this.#isCurrent = false;
        if (signal.aborted) break;
        if (!isConflict(error)) {
          failures += 1;
          rest = this.#pauseAfter(error, failures, rest);
          this.#options.onFailure?.(error, rest);
        }
      }
      this.#tell();
      await sleep(this.#clock, this.leading ? Math.min(rest, this.#msLeft) : rest, signal).catch(() => {});
      this.#tell();
    }
    await this.#release();
  }

  /** Who leads has no time for long pauses; who does not has. */
  #pauseAfter(error: unknown, failures: number, usual: number): number {
    if (this.leading) return usual;
    if (isForbidden(error)) return pauseUntilGranted(this.#random);
    return Math.max(usual, backoff(failures, error, this.#random));
  }

  /** Looks where it has to, and takes or renews where it may. Resolves to whether it wrote. */
  #round(signal: AbortSignal): Promise<boolean> {
    const limit = this.leading ? this.#msLeft : LOOK_TIMEOUT_MS;
    return this.#within(limit, signal, async (limited) => {
      if (!this.leading || !this.#isCurrent) await this.#look(limited);
      const isFree = this.#sight.isFreeFor(this.#options.identity, this.#clock.elapsed());
      if (isFree) await this.#write(limited);
      return isFree;
    });
  }

  async #look(signal: AbortSignal): Promise<void> {
    const { client, namespace, name, identity } = this.#options;
    const lease = await client.get(LEASES, name, { namespace, signal }).catch((error: unknown) => {
      if (isNotFound(error)) return undefined;
      throw error;
    });
    this.#saw(lease);
    if (lease !== undefined && this.#sight.holder !== identity) this.#renewed = undefined;
  }

  /** A Lease that somebody else has written since the last look is refused to us by the server. */
  async #write(signal: AbortSignal): Promise<void> {
    const { client, namespace, name } = this.#options;
    const sent = this.#moment();
    const spec = this.#record();
    const { lease } = this.#sight;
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
    this.#saw(written);
  }

  #record(): NonNullable<LeaseObject["spec"]> {
    const { identity } = this.#options;
    const before = this.#sight.lease?.spec;
    const now = microTime(this.#clock.now());
    const isOurs = before?.holderIdentity === identity;
    const changes = before?.leaseTransitions ?? 0;
    return {
      holderIdentity: identity,
      leaseDurationSeconds: LEASE_MS / 1000,
      renewTime: now,
      acquireTime: isOurs ? before.acquireTime : now,
      leaseTransitions: before === undefined || isOurs ? changes : changes + 1,
    };
  }

  async #release(): Promise<void> {
    this.#renewed = undefined;
    if (!this.#mayHold) return;
    const { client, namespace, name, identity, onFailure } = this.#options;
    try {
      await this.#within(RELEASE_TIMEOUT_MS, undefined, async (signal) => {
        if (!this.#isCurrent) await this.#look(signal);
        const { lease, holder } = this.#sight;
        if (lease === undefined || holder !== identity) return;
        const { resourceVersion } = lease.metadata;
        const body = { metadata: { resourceVersion }, spec: { holderIdentity: null } };
        this.#saw(await client.patch(LEASES, name, body, { kind: "merge", namespace, signal }));
      });
      this.#mayHold = false;
    } catch (error) {
      this.#isCurrent = false;
      if (!isConflict(error)) onFailure?.(error, LEASE_MS);
    }
  }

  #saw(lease: LeaseObject | undefined): void {
    this.#sight.saw(lease, this.#clock.elapsed());
    this.#isCurrent = true;
  }

  #tell(): void {
    if (this.#told === this.leading) return;
    this.#told = this.leading;
    this.#options.onChange?.(this.leading);
  }

  /** Until the deadline, by whichever clock went further: one stands while the machine sleeps, the other may be set back. */
  get #msLeft(): number {
    if (this.#renewed === undefined) return 0;
    const { elapsed, now } = this.#moment();
    return RENEW_WITHIN_MS - Math.max(elapsed - this.#renewed.elapsed, now - this.#renewed.now);
  }

  #moment(): Moment {
    return { elapsed: this.#clock.elapsed(), now: this.#clock.now() };
  }

  #within<T>(
    milliseconds: number,
    signal: AbortSignal | undefined,
    act: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const reason = new LeaseTimeoutError(milliseconds);
    return withTimeout({ clock: this.#clock, milliseconds, reason, signal }, act);
  }
}

interface Moment {
  readonly elapsed: number;
  readonly now: number;
}

/** The server did not answer in time. */
class LeaseTimeoutError extends Error {
  readonly code = "lease-timeout";

  constructor(milliseconds: number) {
    super(`cannot look after the lease: no answer of the API server (${Math.round(milliseconds)} ms)`);
  }
}

/** RFC 3339 with microseconds, as Kubernetes' MicroTime has it. */
function microTime(milliseconds: number): string {
  return new Date(milliseconds).toISOString().replace("Z", "000Z");
}
