/** Writes an Event on this Node when it takes over. A takeover during an API server outage is reported afterwards. */
import { EVENTS, type EventObject, isConflict, isForbidden, type KubeClient } from "../../kube/index.ts";
import { EVENTS_COMPONENT, type NodeObject } from "../../mesh/index.ts";
import { type Clock, exponentialBackoff, WorkQueue, withTimeout } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import { timeText } from "../../text/index.ts";
import type { AgentMetrics } from "../status/metrics.ts";

/** The recorder of problems resolves all Events of its own component for which it sees no problem. */
const COMPONENT = `${EVENTS_COMPONENT}-failover`;

/** The newest are kept. */
const MAX_PENDING = 10;

const WRITE_TIMEOUT_MS = 10_000;
const RETRY = { initialMs: 1_000, maxMs: 10_000, random: Math.random };

export interface FailoverEventsOptions {
  readonly client: Pick<KubeClient, "create">;
  readonly metrics: Pick<AgentMetrics, "writes">;
  readonly clock: Clock;
  readonly log: Logger;
}

export class FailoverEvents {
  readonly #options: FailoverEventsOptions;
  readonly #queue: WorkQueue;
  #pending: EventObject[] = [];

  constructor(options: FailoverEventsOptions) {
    this.#options = options;
    this.#queue = new WorkQueue({
      clock: options.clock,
      reconcile: (_key, signal) => this.#write(signal),
      retryPolicy: () => exponentialBackoff(RETRY),
      onFailure: (error, retryInMs) => options.log.debug("cannot write an Event", { error, retryInMs }),
    });
    this.#queue.start();
  }

  add({ name, uid }: NodeObject["metadata"], event: Pick<EventObject, "type" | "reason" | "message">): void {
    const now = this.#options.clock.now();
    const time = timeText(now);
    const object = {
      // The name is fixed here, so that a retry cannot create the Event twice.
      metadata: { name: `${name.slice(0, 200)}.gateway-${now.toString(16)}`, namespace: "default" },
      involvedObject: { apiVersion: "v1", kind: "Node", name, uid },
      ...event,
      count: 1,
      firstTimestamp: time,
      lastTimestamp: time,
      source: { component: COMPONENT, host: name },
      reportingComponent: COMPONENT,
      reportingInstance: name,
    };
    this.#pending = [...this.#pending, object].slice(-MAX_PENDING);
    this.#queue.add();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  async #write(signal: AbortSignal): Promise<void> {
    const { client, clock, metrics, log } = this.#options;
    for (const event of this.#pending) {
      try {
        await withTimeout({ clock, milliseconds: WRITE_TIMEOUT_MS, signal }, (limited) =>
          client.create(EVENTS, event, { signal: limited }),
        );
        metrics.writes.add(1, { kind: "event" });
      } catch (error) {
        if (isForbidden(error))
          log.warn("not permitted to write Events; the mesh is not affected", { error });
        else if (!isConflict(error)) throw error;
      }
      this.#pending = this.#pending.filter((each) => each !== event);
    }
  }
}
