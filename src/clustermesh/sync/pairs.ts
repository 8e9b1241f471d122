import { ApiRetryPolicy } from "../../kube/index.ts";
import { WorkQueue } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import type { ClusterId, ObservedPeer } from "../plan/index.ts";
import type { AssignmentGroup } from "./assignments.ts";
import { Pair, type PairOptions } from "./pair.ts";
import type { PeerSink } from "./sink.ts";

export interface PairsOptions extends Omit<PairOptions, "reverseOf" | "queue"> {
  readonly random: () => number;
  readonly log: Logger;
}

/** Runs all pairs. Each has its own backoff, so a failing cluster does not delay the others. */
export class Pairs {
  readonly #options: PairsOptions & PairOptions;
  readonly #queue: WorkQueue<Pair>;
  readonly #byKey = new Map<string, Pair>();
  #byTarget: ReadonlyMap<PeerSink, readonly Pair[]> = new Map();
  /** By mesh UID, source and target. Concatenated keys would be a third of the cost of a status. */
  #byMesh: ReadonlyMap<string, ReadonlyMap<string, ReadonlyMap<ClusterId, Pair>>> = new Map();
  #groups: ReadonlySet<AssignmentGroup> = new Set();

  constructor(options: PairsOptions) {
    this.#options = {
      ...options,
      reverseOf: ({ mesh, reverse }) => reverse && this.get(mesh.uid, reverse.source, reverse.target),
      queue: (pair, delayMs) => this.#queue.addAfter(delayMs, pair),
    };
    this.#queue = new WorkQueue<Pair>({
      clock: options.clock,
      reconcile: (pair, signal) => this.#reconcile(pair, signal),
      retryPolicy: () => new ApiRetryPolicy(options.random),
    });
    this.#queue.start();
  }

  get(meshUid: string, source: string, target: ClusterId): Pair | undefined {
    return this.#byMesh.get(meshUid)?.get(source)?.get(target);
  }

  /** Replaces all assignments. Groups that were also in the previous call are skipped. */
  update(groups: readonly AssignmentGroup[]): void {
    const current = new Set(groups);
    const outdated = [...this.#groups].filter((group) => !current.has(group)).flat();
    const fresh = groups.filter((group) => !this.#groups.has(group)).flat();
    const freshByKey = new Map(fresh.map((assignment) => [assignment.key, assignment]));
    this.#groups = current;
    let needsReindex = false;
    for (const { key, target } of outdated) {
      if (freshByKey.get(key)?.target === target) continue;
      this.#remove(key);
      needsReindex = true;
    }
    for (const [key, assignment] of freshByKey) {
      let pair = this.#byKey.get(key);
      if (pair === undefined) {
        pair = new Pair(assignment, this.#options);
        this.#byKey.set(key, pair);
        needsReindex = true;
      } else if (!pair.update(assignment)) continue;
      this.#queue.add(pair);
    }
    if (needsReindex) this.#reindex();
    for (const key of freshByKey.keys()) this.#byKey.get(key)?.updateReverse();
  }

  /** Queues the pairs that these Peers affect, or all pairs of the target if `peers` is undefined. */
  peersChanged(target: PeerSink, peers: readonly ObservedPeer[] | undefined): void {
    for (const pair of this.#byTarget.get(target) ?? []) {
      if (peers === undefined || peers.some((peer) => pair.isAffectedBy(peer))) this.#queue.add(pair);
    }
  }

  queueAll(): void {
    for (const pair of this.#byKey.values()) this.#queue.add(pair);
  }

  /** Aborts all writes. The server may still carry out those that were already sent. */
  async stop(): Promise<void> {
    this.update([]);
    await this.#queue.stop();
  }

  async #reconcile(pair: Pair, signal: AbortSignal): Promise<void> {
    const failure = await pair.reconcile(signal).catch((error: unknown) => {
      const { source, target } = pair.assignment;
      this.#options.log.error("internal error while comparing Peers", { source, target: target.id, error });
      return error;
    });
    if (failure !== undefined) throw failure;
  }

  #remove(key: string): void {
    const pair = this.#byKey.get(key);
    if (pair === undefined) return;
    this.#byKey.delete(key);
    pair.close();
    void this.#queue.remove(pair);
  }

  #reindex(): void {
    const byTarget = new Map<PeerSink, Pair[]>();
    const byMesh = new Map<string, Map<string, Map<ClusterId, Pair>>>();
    for (const pair of this.#byKey.values()) {
      const { mesh, source, target } = pair.assignment;
      const others = byTarget.get(target);
      if (others === undefined) byTarget.set(target, [pair]);
      else others.push(pair);
      const bySource = byMesh.get(mesh.uid) ?? new Map<string, Map<ClusterId, Pair>>();
      const byCluster = bySource.get(source) ?? new Map<ClusterId, Pair>();
      byMesh.set(mesh.uid, bySource.set(source, byCluster.set(target.id, pair)));
    }
    this.#byTarget = byTarget;
    this.#byMesh = byMesh;
  }
}
