/** Keeps Events true: writes the warnings that stand, says of others that they are over, and is never a flood. */

import { type Clock, sleep, systemClock, withTimeout } from "../runtime/index.ts";
import { backoff, pauseUntilGranted } from "./backoff.ts";
import type { KubeClient } from "./client.ts";
import { isConflict, isForbidden, isNotFound, StatusError } from "./errors.ts";
import { type DueEvent, EventBook, timesOf } from "./event-book.ts";
import { EVENT_NAMESPACE, eventObject, type WantedEvent } from "./event-text.ts";
import type { EventObject } from "./objects.ts";
import { EVENTS } from "./resources.ts";

/** How often is looked what is due. A look costs microseconds. */
const LOOK_MS = 1_000;

/** Writes a minute in the long run; every cluster has room for one in two seconds. */
const WRITES_A_MINUTE = 30;

/** Writes at once after a quiet time: some mistakes made by one roll-out are told without delay. */
const BURST = 30;

/** A write that takes longer is given up. */
const WRITE_TIMEOUT_MS = 10_000;

export interface EventKeeperOptions {
  readonly client: Pick<KubeClient, "list" | "create" | "patch">;
  /** Whose Events these are: `kubectl describe` shows it, and a later keeper finds them by it. */
  readonly component: string;
  /** Host of this keeper. */
  readonly host: string;
  /** Asked before each write. @default always */
  readonly mayWrite?: (() => boolean) | undefined;
  readonly onWritten?: (() => void) | undefined;
  /** A request failed; the next try follows by itself. */
  readonly onFailure?: ((error: unknown, retryInMs: number) => void) | undefined;
  readonly clock?: Clock | undefined;
  /** Uniform in [0, 1). @default Math.random */
  readonly random?: (() => number) | undefined;
}

/**
 * One Event for each object and reason, by a name made of both: Warning while it stands, Normal with `no longer: …` afterwards, counted up when it
 * is said again. Needs `list`, `create` and `patch` on Events in `default`. What is wanted is a state, not a queue: nothing piles up while the
 * server is away.
 */
export interface EventKeeper {
  /** These warnings stand now and no others, the important ones first: no more than 1,000 are kept. Also before `start`. */
  want(events: Iterable<WantedEvent>): void;
  /** Milliseconds until there is something to write or to look after, 0 for now; undefined: nothing. A problem of a moment is nothing to write. */
  readonly opensInMs: number | undefined;
  /** Finds out what Events there are, and writes from now on. */
  start(): void;
  /** Writes no more. Can be started again. */
  stop(): Promise<void>;
}

/** Makes a keeper; nothing is asked before `start`. */
export function createEventKeeper(options: EventKeeperOptions): EventKeeper {
  return new Keeper(options);
}

class Keeper implements EventKeeper {
  readonly #options: EventKeeperOptions;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #book = new EventBook();
  #writesLeft = BURST;
  #countedAt: number;
  #run: { abort: AbortController; done: Promise<void> } | undefined;

  constructor(options: EventKeeperOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#random = options.random ?? Math.random;
    this.#countedAt = this.#clock.elapsed();
  }

  get opensInMs(): number | undefined {
    return this.#book.opensIn(this.#clock.elapsed());
  }

  want(events: Iterable<WantedEvent>): void {
    this.#book.want(events, this.#clock.elapsed());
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
    await run.done;
    if (this.#run === run) this.#run = undefined;
  }

  async #loop(signal: AbortSignal): Promise<void> {
    let failures = 0;
    let isAdopted = false;
    while (!signal.aborted) {
      let rest = LOOK_MS;
      try {
        if (!isAdopted) await this.#adopt(signal);
        isAdopted = true;
        await this.#writeDue(signal);
        failures = 0;
      } catch (error) {
        if (signal.aborted) break;
        failures += 1;
        rest = isForbidden(error)
          ? pauseUntilGranted(this.#random)
          : LOOK_MS + backoff(failures, error, this.#random);
        this.#options.onFailure?.(error, rest);
      }
      await sleep(this.#clock, rest, signal).catch(() => {});
    }
    this.#book.clear();
  }

  /** What earlier holders wrote: neither counted again nor forgotten when it is over. */
  async #adopt(signal: AbortSignal): Promise<void> {
    const { client, component } = this.#options;
    const { items } = await this.#limited(signal, (limited) =>
      client.list(EVENTS, {
        namespace: EVENT_NAMESPACE,
        fieldSelector: `reportingComponent=${component}`,
        signal: limited,
      }),
    );
    this.#book.adopt(items, this.#clock.elapsed(), this.#clock.now());
  }

  async #writeDue(signal: AbortSignal): Promise<void> {
    for (const due of this.#book.due(this.#clock.elapsed())) {
      if (signal.aborted || this.#options.mayWrite?.() === false || !this.#takeWrite()) return;
      await this.#write(due, signal);
    }
  }

  async #write(due: DueEvent, signal: AbortSignal): Promise<void> {
    try {
      const stored = await this.#limited(signal, (limited) => this.#send(due, limited));
      this.#book.wrote(due, stored, this.#clock.elapsed());
      this.#options.onWritten?.();
    } catch (error) {
      if (isNotFound(error) && due.exists) this.#book.missing(due.name);
      else if (isConflict(error) && !due.exists) await this.#write({ ...due, exists: true }, signal);
      else if (isHopeless(error)) this.#book.refused(due, this.#clock.elapsed());
      else throw error;
    }
  }

  #send(due: DueEvent, signal: AbortSignal): Promise<EventObject> {
    const { client, component, host } = this.#options;
    const { wanted, type, message, count } = due;
    const times = timesOf(due, this.#clock.now());
    const event = eventObject({ wanted, type, message, count, ...times, component, host });
    if (!due.exists) return client.create(EVENTS, event, { signal });
    const { metadata, ...body } = event;
    return client.patch(EVENTS, metadata.name, body, { kind: "merge", namespace: EVENT_NAMESPACE, signal });
  }

  /** One of the writes that are allowed by now. */
  #takeWrite(): boolean {
    const at = this.#clock.elapsed();
    const more = ((at - this.#countedAt) * WRITES_A_MINUTE) / 60_000;
    this.#writesLeft = Math.min(BURST, this.#writesLeft + more);
    this.#countedAt = at;
    if (this.#writesLeft < 1) return false;
    this.#writesLeft -= 1;
    return true;
  }

  #limited<T>(signal: AbortSignal, act: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const limit = { milliseconds: WRITE_TIMEOUT_MS, reason: new EventTimeoutError() };
    return withTimeout({ clock: this.#clock, ...limit, signal }, act);
  }
}

/** The server did not answer in time. */
class EventTimeoutError extends Error {
  readonly code = "event-timeout";

  constructor() {
    super(`cannot write an Event: no answer of the API server (${WRITE_TIMEOUT_MS} ms)`);
  }
}

/** What the server refuses for what it holds: no later try of the same helps, and others must not wait for it. */
function isHopeless(error: unknown): boolean {
  return error instanceof StatusError && [400, 413, 422].includes(error.status);
}
