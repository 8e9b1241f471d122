/** The `Accepted` condition of Peers. It covers the spec only; metrics show whether packets get through. */
import { projectPeer } from "../../api/index.ts";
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
import type { PeerObject } from "../../mesh/index.ts";
import { type Clock, WorkQueue, withTimeout } from "../../runtime/index.ts";
import { eventReason, PEER_WARNINGS, type ProblemGroup } from "../../status/index.ts";

const ACCEPTED = "Accepted";

/** Events and `kg plan` have the full text. */
const MAX_MESSAGE_LENGTH = 1_000;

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

interface Condition {
  readonly status: string;
  readonly reason: string;
  readonly message: string;
}

const NO_PROBLEMS: Condition = {
  status: "True",
  reason: ACCEPTED,
  message: "the Peer's spec is fully applied",
};

export interface WatchedPeer extends PeerObject {
  /** As the API server has it, with empty strings if it is not set. Undefined disables status writes. */
  readonly condition?: (Condition & { readonly lastTransitionTime: string }) | undefined;
}

export interface StatusUpdate {
  readonly name: string;
  readonly uid: string | undefined;
  readonly condition: Condition;
  /** The existing time, if `status` does not change. */
  readonly lastTransitionTime: string | undefined;
}

/** The reflector's projection of a Peer. */
export function watchedPeer(raw: RawObject): WatchedPeer {
  const { conditions } = (raw.status ?? {}) as { readonly conditions?: unknown };
  const accepted = (Array.isArray(conditions) ? conditions : []).find((entry) => entry?.type === ACCEPTED);
  const text = (field: string): string => (typeof accepted?.[field] === "string" ? accepted[field] : "");
  const condition = {
    status: text("status"),
    reason: text("reason"),
    message: text("message"),
    lastTransitionTime: text("lastTransitionTime"),
  };
  return { ...projectPeer(raw), condition };
}

/** The Peers whose condition is out of date. */
export function statusUpdates(
  problems: readonly ProblemGroup[],
  peers: ReadonlyMap<string, WatchedPeer>,
): StatusUpdate[] {
  const conditions = problemConditions(problems);
  return [...peers].flatMap(([name, { metadata, condition: current }]): StatusUpdate[] => {
    const condition = conditions.get(name) ?? NO_PROBLEMS;
    if (current === undefined || isSameCondition(current, condition)) return [];
    // Only ClusterMesh Peers keep labels in the projection. There can be thousands, and the ClusterMesh has
    // its own status, so they get no condition until they have a problem.
    if (condition === NO_PROBLEMS && current.status === "" && metadata.labels !== undefined) return [];
    const lastTransitionTime = current.status === condition.status ? current.lastTransitionTime : undefined;
    return [{ name, uid: metadata.uid, condition, lastTransitionTime }];
  });
}

/**
 * The message of a valid Peer is not compared. Versions word it differently, and during a rollout their
 * agents would take turns with the Lease and keep rewriting every Peer.
 */
function isSameCondition(a: Condition | undefined, b: Condition): boolean {
  return (
    a?.status === b.status && a.reason === b.reason && (b.reason === ACCEPTED || a.message === b.message)
  );
}

/** By Peer name. Rejections take precedence over warnings. */
function problemConditions(problems: readonly ProblemGroup[]): ReadonlyMap<string, Condition> {
  const conditions = new Map<string, Condition>();
  for (const { object, reason, message } of problems) {
    if (object.kind !== "Peer") continue;
    const status = PEER_WARNINGS.has(reason) ? "True" : "False";
    const previous = conditions.get(object.name);
    if (previous?.status === "False" && status === "True") continue;
    const isMerged = previous?.status === status;
    conditions.set(object.name, {
      status,
      reason: isMerged ? previous.reason : eventReason(reason),
      message: (isMerged ? `${previous.message}; ${message}` : message).slice(0, MAX_MESSAGE_LENGTH),
    });
  }
  return conditions;
}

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

/** Writes status updates at a limited rate. Times are monotonic milliseconds. */
export class PeerStatusWriter {
  readonly #options: PeerStatusWriterOptions;
  readonly #queue: WorkQueue;
  #pending: ReadonlyMap<string, { readonly update: StatusUpdate; readonly since: number }> = new Map();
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

  /** Replaces the pending updates. */
  setUpdates(updates: readonly StatusUpdate[]): void {
    const now = this.#options.clock.elapsed();
    const previous = this.#pending;
    this.#pending = new Map(
      updates.map((update) => [update.name, { update, since: previous.get(update.name)?.since ?? now }]),
    );
    for (const [name, until] of this.#cooldownUntil) if (until <= now) this.#cooldownUntil.delete(name);
  }

  /** 0 if a write is due now; undefined if none is pending. */
  get nextWriteInMs(): number | undefined {
    let first = Infinity;
    for (const { update, since } of this.#pending.values())
      first = Math.min(first, this.#dueAt(update, since));
    return first === Infinity ? undefined : Math.max(0, first - this.#options.clock.elapsed());
  }

  start(): void {
    this.#queue.add();
  }

  /** The writer can be started again. */
  stop(): Promise<void> {
    return this.#queue.remove();
  }

  #dueAt({ name, condition }: StatusUpdate, since: number): number {
    if (isSameCondition(this.#options.peers.items().get(name)?.condition, condition)) return Infinity;
    return Math.max(since + SETTLE_MS, this.#cooldownUntil.get(name) ?? 0, this.#unavailableUntil);
  }

  async #writeBatch(signal: AbortSignal): Promise<void> {
    const { clock, mayWrite } = this.#options;
    let writes = 0;
    for (const { update, since } of this.#pending.values()) {
      if (writes === BATCH_SIZE || signal.aborted || !mayWrite()) break;
      if (clock.elapsed() < this.#dueAt(update, since)) continue;
      writes += 1;
      await this.#write(update, signal);
    }
    if (!signal.aborted) this.#queue.addAfter(BATCH_INTERVAL_MS);
  }

  async #write(update: StatusUpdate, signal: AbortSignal): Promise<void> {
    const { client, clock, onWritten } = this.#options;
    const { name, uid, condition } = update;
    const lastTransitionTime =
      update.lastTransitionTime || new Date(clock.now()).toISOString().replace(/\.\d+Z$/, "Z");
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
