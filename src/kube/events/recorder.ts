/** Publishes ongoing warnings as Kubernetes Events, at a limited rate. */

import { type Clock, type RetryPolicy, systemClock, WorkQueue, withTimeout } from "../../runtime/index.ts";
import { timeText } from "../../text/index.ts";
import type { KubeClient } from "../client/client.ts";
import { isConflict, isNotFound, StatusError } from "../errors.ts";
import type { EventObject } from "../objects.ts";
import { EVENTS } from "../resources.ts";
import { ApiRetryPolicy } from "../retry.ts";
import { type DueEvent, EventTracker } from "./tracker.ts";
import { EVENT_NAMESPACE, type ObjectWarning } from "./warning.ts";

/** A poll makes no request unless a write is due, and costs microseconds. */
const POLL_INTERVAL_MS = 1_000;

/** The sustained rate, which is low enough for any cluster. */
const WRITES_PER_MINUTE = 30;

/** Allows the few warnings that one rollout causes to be written without delay. */
const BURST = 30;

const WRITE_TIMEOUT_MS = 10_000;

export interface EventRecorderOptions {
  readonly client: Pick<KubeClient, "list" | "create" | "patch">;
  /** Shown by `kubectl describe`. A later recorder finds the existing Events by it. */
  readonly component: string;
  readonly host: string;
  /** Checked before each write. @default always true */
  readonly mayWrite?: (() => boolean) | undefined;
  readonly onWritten?: (() => void) | undefined;
  /** Called when a request fails. The recorder retries by itself. */
  readonly onFailure?: ((error: unknown, retryInMs: number) => void) | undefined;
  readonly clock?: Clock | undefined;
  /** Uniform in [0, 1). @default Math.random */
  readonly random?: (() => number) | undefined;
}

/**
 * Maintains one Event for each object and reason. Its type is Warning while the warning is active, and Normal
 * with `no longer: …` afterwards. Its count grows each time the warning is written again.
 *
 * The recorder is level-triggered, so no backlog builds up during an API server outage. It requires `list`,
 * `create` and `patch` on Events in the `default` namespace.
 */
export interface EventRecorder {
  /** Replaces the active warnings, even before `start`. Only the first 1,000 get an Event. */
  setWarnings(events: Iterable<ObjectWarning>): void;
  /**
   * Milliseconds until the recorder has work: 0 if an Event is due or a Warning needs maintaining, undefined
   * if there is nothing to do.
   */
  readonly dueInMs: number | undefined;
  /** Lists the existing Events, then begins to write. */
  start(): void;
  /** The recorder can be started again. */
  stop(): Promise<void>;
}

/** Makes no request before `start`. */
export function createEventRecorder(options: EventRecorderOptions): EventRecorder {
  return new Recorder(options);
}

class Recorder implements EventRecorder {
  readonly #options: EventRecorderOptions;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #tracker = new EventTracker();
  #tokens = BURST;
  #refilledAt: number;
  /** Undefined while stopped. */
  #queue: WorkQueue | undefined;
  #stopping: Promise<void> = Promise.resolve();

  constructor(options: EventRecorderOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#random = options.random ?? Math.random;
    this.#refilledAt = this.#clock.elapsed();
  }

  get dueInMs(): number | undefined {
    return this.#tracker.dueIn(this.#clock.elapsed());
  }

  setWarnings(events: Iterable<ObjectWarning>): void {
    this.#tracker.setWarnings(events, this.#clock.elapsed());
  }

  start(): void {
    if (this.#queue !== undefined) return;
    const previousRun = this.#stopping;
    let adopted = false;
    const queue: WorkQueue = new WorkQueue({
      clock: this.#clock,
      retryPolicy: () => retryPolicy(this.#random),
      onFailure: (error, retryInMs) => this.#options.onFailure?.(error, retryInMs),
      reconcile: async (_key, signal) => {
        await previousRun;
        if (!adopted) await this.#adopt(signal);
        adopted = true;
        await this.#writeDue(signal);
        queue.addAfter(POLL_INTERVAL_MS);
      },
    });
    this.#queue = queue;
    queue.add();
    queue.start();
  }

  stop(): Promise<void> {
    this.#stopping = Promise.all([this.#stopping, this.#queue?.stop()]).then(() => this.#tracker.clear());
    this.#queue = undefined;
    return this.#stopping;
  }

  /** Loads the Events of earlier recorders, so that they keep their counts and can be resolved. */
  async #adopt(signal: AbortSignal): Promise<void> {
    const { client, component } = this.#options;
    const { items } = await this.#withTimeout(signal, (limited) =>
      client.list(EVENTS, {
        namespace: EVENT_NAMESPACE,
        fieldSelector: `reportingComponent=${component}`,
        signal: limited,
      }),
    );
    this.#tracker.adopt(items, this.#clock.elapsed(), this.#clock.now());
  }

  async #writeDue(signal: AbortSignal): Promise<void> {
    for (const due of this.#tracker.due(this.#clock.elapsed())) {
      if (signal.aborted || this.#options.mayWrite?.() === false || !this.#takeToken()) return;
      await this.#write(due, signal);
    }
  }

  async #write(due: DueEvent, signal: AbortSignal): Promise<void> {
    try {
      const stored = await this.#withTimeout(signal, (limited) => this.#send(due, limited));
      this.#tracker.markWritten(due, stored, this.#clock.elapsed());
      this.#options.onWritten?.();
    } catch (error) {
      if (isNotFound(error) && due.exists) this.#tracker.markMissing(due.name);
      else if (isConflict(error) && !due.exists) await this.#write({ ...due, exists: true }, signal);
      else if (isInvalid(error)) this.#tracker.markRejected(due, this.#clock.elapsed());
      else throw error;
    }
  }

  #send(due: DueEvent, signal: AbortSignal): Promise<EventObject> {
    const { client, component, host } = this.#options;
    const { warning, type, message, count, first } = due;
    const now = timeText(this.#clock.now());
    const body = {
      involvedObject: warning.object,
      type,
      reason: warning.reason,
      message,
      count,
      firstTimestamp: first ?? now,
      lastTimestamp: now,
      source: { component, host },
      reportingComponent: component,
      reportingInstance: host,
    };
    const metadata = { name: due.name, namespace: EVENT_NAMESPACE };
    if (!due.exists) return client.create(EVENTS, { metadata, ...body }, { signal });
    return client.patch(EVENTS, metadata.name, body, { kind: "merge", namespace: EVENT_NAMESPACE, signal });
  }

  /** A token bucket. Returns false if it is empty. */
  #takeToken(): boolean {
    const at = this.#clock.elapsed();
    const refill = ((at - this.#refilledAt) * WRITES_PER_MINUTE) / 60_000;
    this.#tokens = Math.min(BURST, this.#tokens + refill);
    this.#refilledAt = at;
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  #withTimeout<T>(signal: AbortSignal, action: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const reason = new EventTimeoutError();
    return withTimeout({ clock: this.#clock, milliseconds: WRITE_TIMEOUT_MS, reason, signal }, action);
  }
}

class EventTimeoutError extends Error {
  readonly code = "event-timeout";

  constructor() {
    super(`cannot write an Event: no response from the API server in ${WRITE_TIMEOUT_MS} ms`);
  }
}

function retryPolicy(random: () => number): RetryPolicy {
  const policy = new ApiRetryPolicy(random, true);
  return {
    failed: (error, at) => POLL_INTERVAL_MS + policy.failed(error, at),
    succeeded: () => policy.succeeded(),
  };
}

/** The server rejected the Event's content. Retrying cannot help and would delay the other Events. */
function isInvalid(error: unknown): boolean {
  return error instanceof StatusError && [400, 413, 422].includes(error.status);
}
