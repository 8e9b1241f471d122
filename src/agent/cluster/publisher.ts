import { StatusError } from "../../kube/index.ts";
import {
  ANNOTATIONS,
  type AnnotationPatch,
  type CheckIn,
  checkInPatch,
  type NodeObject,
  staysPaused,
  withAnnotations,
} from "../../mesh/index.ts";
import { backoffDelay, WorkQueue, withTimeout } from "../../runtime/index.ts";
import { createWarnOnce, type WarnOnce } from "../../telemetry/index.ts";
import type { AgentDependencies } from "../dependencies.ts";

/** Kilo's check-in period. A node is stale after twice this time. */
const CHECK_IN_MS = 30_000;

const WRITE_TIMEOUT_MS = 10_000;

/**
 * Short compared with the 60 s until this node is stale, but long enough to spare a recovering API server.
 */
const RETRY = { initialMs: 5_000, maxMs: 10_000, random: Math.random };

/** After a watch reconnects. A flapping API server may be up for only a few seconds at a time. */
const FAST_RETRY = { initialMs: 1_000, maxMs: 1_000, random: Math.random };

/** If the watch is live this long after a write and has not delivered it, another writer overwrote it. */
const WATCH_LATENCY_MS = 5_000;

/** How long discovered endpoints that did not fit on the Node count as written. */
const TOO_LARGE_RETRY_MS = 10 * 60_000;

type Dependencies = Pick<AgentDependencies, "patchLocalNode" | "clock" | "metrics" | "log">;

export interface PublisherCallbacks {
  /** A check-in or retry is due. The next reconcile decides what is written. */
  readonly onDue: () => void;
  readonly onFirstWrite: () => void;
}

interface Write {
  readonly annotations: AnnotationPatch;
  readonly kind: "publish" | "checkin";
  /** The Node that the write was computed for. */
  readonly uid: string | undefined;
}

interface UnconfirmedValue extends Pick<Write, "uid"> {
  readonly value: string;
  /** Unix milliseconds. */
  readonly until: number;
}

/**
 * Writes the local Node's annotations when they differ, and a check-in 30 s after the last write unless they are paused.
 * Writes run in the background, one at a time, so that a slow API server never delays a reconcile.
 */
export class NodePublisher {
  readonly #deps: Dependencies;
  readonly #callbacks: PublisherCallbacks;
  readonly #queue: WorkQueue;
  readonly #warnings: WarnOnce;
  /** Written annotations that the watch has not delivered yet. */
  readonly #unconfirmed = new Map<string, UnconfirmedValue>();
  /** The write that is queued or in progress. */
  #write: Write | undefined;
  #isDue = true;
  #hasResumed = false;
  #hasWritten = false;
  /** Consecutive failed writes. While there are any, changes also wait for the retry. */
  #failures = 0;
  /** If so, the write may be hanging on a dead connection, and a retry would succeed. */
  #reconnectedDuringWrite = false;
  #skippedDuringWrite = false;

  constructor(deps: Dependencies, callbacks: PublisherCallbacks) {
    this.#deps = deps;
    this.#callbacks = callbacks;
    this.#warnings = createWarnOnce(deps.log);
    this.#queue = new WorkQueue({
      clock: deps.clock,
      reconcile: (_key, signal) => (this.#write ? this.#send(this.#write, signal) : this.#becomeDue()),
      retryPolicy: () => ({
        failed: () => backoffDelay(++this.#failures, this.#reconnectedDuringWrite ? FAST_RETRY : RETRY),
        // Only a successful write resets the count, not a run that merely marks the next one as due.
        succeeded() {},
      }),
    });
    this.#queue.start();
  }

  /**
   * Applies the writes that the watch has not delivered yet, so that a reconcile does not repeat them.
   * @param lastContact when the watch last had contact with the API server, in Unix milliseconds
   */
  withPendingWrites(node: NodeObject, lastContact: number): NodeObject {
    const annotations: Record<string, string> = { ...node.metadata.annotations };
    for (const [name, { value, until, uid }] of this.#unconfirmed) {
      // A re-created Node has none of the annotations that were written to the deleted one.
      const isLost = uid !== node.metadata.uid || lastContact > until;
      if (annotations[name] === value || isLost) this.#unconfirmed.delete(name);
      else annotations[name] = value;
    }
    return withAnnotations(node, annotations);
  }

  /** Writes the patch or, if one is due, a check-in. During a write it only requests another reconcile. */
  publish(node: NodeObject, patch: AnnotationPatch | undefined, checkIn: Omit<CheckIn, "now">): void {
    if (this.#write !== undefined) {
      this.#skippedDuringWrite = true;
      return;
    }
    if (!this.#isDue && (patch === undefined || this.#failures > 0)) return;
    if (patch === undefined && staysPaused(node, checkIn)) return;
    const now = Math.floor(this.#deps.clock.now() / 1000);
    this.#write = {
      annotations: patch ?? checkInPatch({ ...checkIn, now }),
      kind: patch ? "publish" : "checkin",
      uid: node.metadata.uid,
    };
    this.#isDue = false;
    this.#queue.add();
  }

  /**
   * Continues the previous agent's schedule, so that a restart writes nothing. Only the first call counts.
   * @param lastSeen Unix seconds; 0 for none
   */
  resume(lastSeen: number): void {
    if (this.#hasResumed) return;
    this.#hasResumed = true;
    const delay = lastSeen * 1000 + CHECK_IN_MS - this.#deps.clock.now();
    if (delay <= 0 || delay > CHECK_IN_MS) return;
    this.#isDue = false;
    this.#queue.addAfter(delay);
  }

  /** Shortens the backoff of a failed write, because the API server is reachable again. */
  retrySoon(): void {
    if (this.#write !== undefined) this.#reconnectedDuringWrite = true;
    else if (this.#failures > 0) this.#queue.addAfter(backoffDelay(1, FAST_RETRY));
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  #becomeDue(): void {
    this.#isDue = true;
    this.#callbacks.onDue();
  }

  async #send({ annotations, kind, uid }: Write, signal: AbortSignal): Promise<void> {
    const { clock, metrics } = this.#deps;
    this.#reconnectedDuringWrite = false;
    let written: AnnotationPatch;
    try {
      written = await withTimeout({ clock, milliseconds: WRITE_TIMEOUT_MS, signal }, (limited) =>
        this.#patch(annotations, limited),
      );
    } catch (error) {
      if (signal.aborted) return;
      metrics.errors.add(1, { event: kind === "checkin" ? "checkin" : "local" });
      this.#warnings.raise({
        key: "write",
        message: "cannot update the local Node; the mesh is unchanged",
        context: { error },
      });
      throw error;
    } finally {
      this.#write = undefined;
      if (this.#skippedDuringWrite) this.#callbacks.onDue();
      this.#skippedDuringWrite = false;
    }
    this.#failures = 0;
    this.#warnings.clear("write");
    for (const [name, value] of Object.entries(annotations)) {
      const until = clock.now() + (name in written ? WATCH_LATENCY_MS : TOO_LARGE_RETRY_MS);
      this.#unconfirmed.set(name, { value, until, uid });
    }
    metrics.writes.add(1, { kind });
    this.#queue.addAfter(CHECK_IN_MS);
    if (!this.#hasWritten) this.#callbacks.onFirstWrite();
    this.#hasWritten = true;
  }

  /**
   * Returns what was written. Other programs share the 256 KiB for a Node's annotations, and the node must stay in the
   * mesh even if its one large annotation does not fit.
   */
  async #patch(annotations: AnnotationPatch, signal: AbortSignal): Promise<AnnotationPatch> {
    const { [ANNOTATIONS.discoveredEndpoints]: endpoints, ...rest } = annotations;
    try {
      await this.#deps.patchLocalNode(annotations, signal);
      if (endpoints !== undefined) this.#warnings.clear("size");
      return annotations;
    } catch (error) {
      if (endpoints === undefined || !(error instanceof StatusError) || error.status !== 422) throw error;
      await this.#deps.patchLocalNode(rest, signal);
      const message = "cannot publish the discovered endpoints; nodes behind NAT may not find each other";
      this.#warnings.raise({ key: "size", message, context: { error } });
      return rest;
    }
  }
}
