/** Writes one Event for each transition. For ongoing problems of cluster-scoped objects, see recorder.ts. */
import { randomBytes } from "node:crypto";
import type { Clock } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import { timeText } from "../../text/index.ts";
import type { KubeClient } from "../client/client.ts";
import type { EventObject } from "../objects.ts";
import { EVENTS } from "../resources.ts";
import { eventMessage } from "./warning.ts";

/** Enough to report the loss of 50 clusters at once, while a flapping mesh cannot flood the API server. */
const MAX_EVENTS_PER_MINUTE = 100;

/** The fields follow events.k8s.io/v1. */
export interface Transition {
  readonly regarding: EventObject["involvedObject"];
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly action?: string | undefined;
  readonly message: string;
}

export interface EventWriterOptions {
  readonly client: Pick<KubeClient, "create">;
  readonly component: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/** An Event that cannot be written is dropped, so the caller's status must have the same information. */
export class EventWriter {
  readonly #options: EventWriterOptions;
  #minute = 0;
  #countThisMinute = 0;

  constructor(options: EventWriterOptions) {
    this.#options = options;
  }

  write(events: readonly Transition[]): void {
    const { client, component, clock, log } = this.#options;
    const minute = Math.floor(clock.elapsed() / 60_000);
    if (minute !== this.#minute) this.#countThisMinute = 0;
    this.#minute = minute;
    const time = timeText(clock.now());
    for (const event of events) {
      if (++this.#countThisMinute > MAX_EVENTS_PER_MINUTE) return;
      client
        .create(EVENTS, eventObject(event, component, time))
        .catch((error: unknown) => log.debug("cannot write an Event", { reason: event.reason, error }));
    }
  }
}

function eventObject(
  { regarding, type, reason, action, message }: Transition,
  component: string,
  time: string,
): EventObject {
  return {
    metadata: {
      name: `${regarding.name.slice(0, 200)}.${randomBytes(8).toString("hex")}`,
      namespace: regarding.namespace ?? "default",
    },
    involvedObject: regarding,
    type,
    reason,
    action,
    message: eventMessage(message),
    count: 1,
    firstTimestamp: time,
    lastTimestamp: time,
    source: { component },
    reportingComponent: component,
  };
}
