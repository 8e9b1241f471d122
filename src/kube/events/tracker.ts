/**
 * Compares the active warnings with the stored Events and decides which Event to write next. It reads no
 * clock: `at` is monotonic time in milliseconds.
 */

import type { EventObject } from "../objects.ts";
import { eventMessage, eventName, type ObjectWarning } from "./warning.ts";

/** A warning gets an Event only after this time. That hides transient ones, as when a node joins. */
const SETTLE_MS = 5_000;

/**
 * The minimum interval between two changes of one Event, and how long a warning must be absent to count as
 * resolved. This damps flapping, and lets a new leader see two check-ins of every node before it contradicts
 * the previous leader.
 */
const DAMPING_MS = 60_000;

/** The server deletes an Event an hour after its last write (`--event-ttl`), so active ones are rewritten. */
const REFRESH_MS = 40 * 60_000;

/** The server's default `--event-ttl`. */
const EVENT_TTL_MS = 60 * 60_000;

/** At the recorder's limit of 30 writes a minute, refreshing this many Events takes 34 of the 40 minutes. */
const MAX_EVENTS = 1_000;

export interface DueEvent {
  readonly name: string;
  readonly warning: ObjectWarning;
  /** `Normal` marks the warning as resolved. */
  readonly type: EventObject["type"];
  readonly message: string;
  readonly count: number;
  readonly first: string | undefined;
  /** Whether the Event is believed to exist on the server. */
  readonly exists: boolean;
}

interface Entry {
  readonly warning: ObjectWarning;
  readonly type: EventObject["type"];
  readonly count: number;
  readonly first: string | undefined;
  readonly writtenAt: number;
  /** When the warning was last active, or when the Event was adopted. */
  activeAt: number;
}

export class EventTracker {
  /** The Events on the server, by name. */
  readonly #entries = new Map<string, Entry>();
  /** The Event names of all active warnings, including those beyond `MAX_EVENTS`. */
  readonly #activeNames = new Set<string>();
  /** The active warnings that should have an Event, and when each became active. */
  readonly #desired = new Map<string, { readonly event: ObjectWarning; readonly since: number }>();

  /**
   * Replaces the active warnings. Those beyond `MAX_EVENTS` are not written, but their existing Events are
   * not marked as resolved either.
   */
  setWarnings(events: Iterable<ObjectWarning>, at: number): void {
    const before = new Map(this.#desired);
    this.#desired.clear();
    this.#activeNames.clear();
    for (const given of events) {
      const name = eventName(given);
      this.#activeNames.add(name);
      const entry = this.#entries.get(name);
      if (entry !== undefined) entry.activeAt = at;
      if (this.#desired.size === MAX_EVENTS) continue;
      const event = { ...given, message: eventMessage(given.message) };
      this.#desired.set(name, { event, since: before.get(name)?.since ?? at });
    }
  }

  /** See `EventRecorder.dueInMs`. */
  dueIn(at: number): number | undefined {
    if ([...this.#entries.values()].some(({ type }) => type === "Warning")) return 0;
    let first: number | undefined;
    for (const { since } of this.#desired.values()) first = Math.min(first ?? since, since);
    return first === undefined ? undefined : Math.max(0, first + SETTLE_MS - at);
  }

  /** Takes over the Events that a previous recorder wrote. @param now Unix milliseconds */
  adopt(events: readonly EventObject[], at: number, now: number): void {
    this.#entries.clear();
    for (const event of events.slice(0, MAX_EVENTS)) {
      const { involvedObject, reason, message, type, count } = event;
      const age = now - Date.parse(event.lastTimestamp ?? "");
      const { apiVersion = "", kind, name, uid } = involvedObject;
      this.#entries.set(event.metadata.name, {
        warning: { object: { apiVersion, kind, name, uid }, reason, message },
        type,
        count: count ?? 1,
        first: event.firstTimestamp ?? undefined,
        // The previous writer's clock may be wrong, so an implausible age counts as zero.
        writtenAt: at - (age >= 0 && age <= EVENT_TTL_MS ? age : 0),
        activeAt: at,
      });
    }
  }

  /** Forgets the stored Events, but not the active warnings. */
  clear(): void {
    this.#entries.clear();
  }

  /** Returns the pending writes by urgency: new and changed warnings, then resolved ones, then refreshes. */
  due(at: number): DueEvent[] {
    this.#dropExpired(at);
    const changed: DueEvent[] = [];
    const refreshes: DueEvent[] = [];
    for (const [name, { event, since }] of this.#desired) {
      const entry = this.#entries.get(name);
      const isSame = entry !== undefined && entry.type === "Warning" && isSameText(entry.warning, event);
      if (isSame && at - entry.writtenAt >= REFRESH_MS) refreshes.push(dueWarning(name, event, entry));
      const isDamped = entry !== undefined && at - entry.writtenAt < DAMPING_MS;
      if (!isSame && !isDamped && at - since >= SETTLE_MS) changed.push(dueWarning(name, event, entry));
    }
    return [...changed, ...this.#resolved(at), ...refreshes];
  }

  /** @param stored the server's response */
  markWritten(due: DueEvent, stored: EventObject, at: number): void {
    this.#entries.set(due.name, {
      warning: due.warning,
      type: due.type,
      count: stored.count ?? due.count,
      first: stored.firstTimestamp ?? due.first,
      writtenAt: at,
      activeAt: at,
    });
  }

  /** Records a permanently rejected Event as if it had been written, so that it is not retried at once. */
  markRejected(due: DueEvent, at: number): void {
    const { warning, type, count, first } = due;
    this.#entries.set(due.name, { warning, type, count, first, writtenAt: at, activeAt: at });
  }

  /** Records that the Event no longer exists on the server. */
  markMissing(name: string): void {
    this.#entries.delete(name);
  }

  #resolved(at: number): DueEvent[] {
    return [...this.#entries].flatMap(([name, { warning, type, count, first, activeAt }]): DueEvent[] => {
      if (type !== "Warning" || this.#activeNames.has(name) || at - activeAt < DAMPING_MS) return [];
      const message = eventMessage(`no longer: ${warning.message}`);
      return [{ name, warning, type: "Normal", message, count, first, exists: true }];
    });
  }

  #dropExpired(at: number): void {
    for (const [name, { writtenAt }] of this.#entries) {
      if (!this.#desired.has(name) && at - writtenAt >= EVENT_TTL_MS) this.#entries.delete(name);
    }
  }
}

/** The count starts over for an object that was recreated under the same name. */
function dueWarning(name: string, warning: ObjectWarning, entry: Entry | undefined): DueEvent {
  const isSameObject = entry !== undefined && entry.warning.object.uid === warning.object.uid;
  return {
    name,
    warning,
    type: "Warning",
    message: warning.message,
    count: isSameObject ? entry.count + 1 : 1,
    first: isSameObject ? entry.first : undefined,
    exists: entry !== undefined,
  };
}

function isSameText(a: ObjectWarning, b: ObjectWarning): boolean {
  return a.message === b.message && a.object.uid === b.object.uid;
}
