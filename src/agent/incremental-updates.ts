/**
 * Applies changes of endpoints between reconciles, at a cost that does not depend on the size of the mesh. Any
 * change that the planner declines, and any failure, requests a reconcile instead.
 */
import { setImmediate } from "node:timers/promises";
import type { HostChanges, MeshChange, NodeObject, PeerObject, PlanUpdate } from "../mesh/index.ts";
import { Semaphore, WorkQueue, type WorkQueueOptions } from "../runtime/index.ts";
import type { PublicKey } from "../wireguard/index.ts";
import type { AgentDependencies } from "./dependencies.ts";
import type { Reconciler } from "./reconciler.ts";
import type { PlanSummary } from "./status/plan-summary.ts";
import type { TunnelMonitor } from "./wireguard/tunnel-monitor.ts";

/** One reconcile is cheaper than more updates than this. */
const MAX_PENDING = 128;

export interface IncrementalOptions extends Pick<WorkQueueOptions<void>, "debounce"> {
  readonly reconciler: Pick<Reconciler, "update" | "applyUpdate">;
  readonly tunnels: Pick<TunnelMonitor, "progress" | "patch">;
  readonly requestReconcile: () => void;
  /** The same for a change that has already been debounced. */
  readonly reconcileNow: () => void;
  /** Called before the update is applied, so that a switch of leader meanwhile starts from the new plan. */
  readonly onUpdate: (update: PlanUpdate) => void;
  /** Called after each batch of updates, with what they changed on the host. */
  readonly onApplied: (changes: HostChanges | undefined) => void;
}

interface Changed<Kind> {
  readonly previous: Kind;
  readonly object: Kind;
}

export class IncrementalUpdates {
  readonly #options: IncrementalOptions;
  readonly #queue: WorkQueue;
  readonly #lock = new Semaphore(1);
  readonly #pending = new Map<string, MeshChange>();
  /** Until the requested reconcile starts, further changes are left to it too. */
  #hasOverflowed = false;

  constructor(options: IncrementalOptions, { clock, log }: Pick<AgentDependencies, "clock" | "log">) {
    const { debounce, requestReconcile } = options;
    this.#options = options;
    this.#queue = new WorkQueue({
      clock,
      ...(debounce && { debounce }),
      reconcile: (_key, signal) => this.#lock.run(() => this.#applyPending(signal)),
      retryPolicy: () => ({ failed: () => 0, succeeded() {} }),
      onFailure: (error) => {
        log.warn("cannot apply a change incrementally; reconciling instead", { error });
        this.#pending.clear();
        requestReconcile();
      },
    });
    this.#queue.start();
  }

  /** @param change undefined for an event that needs a reconcile */
  nodeChanged(change: Changed<NodeObject> | undefined): void {
    if (change === undefined) this.#options.requestReconcile();
    else this.#add(`node ${change.object.metadata.name}`, { ...change, kind: "node" });
  }

  peerChanged(change: Changed<PeerObject>): void {
    this.#add(`peer ${change.object.metadata.name}`, { ...change, kind: "peer" });
  }

  /** @param keys undefined if the device has to be read */
  tunnelsChanged(keys: readonly PublicKey[] | undefined): void {
    if (keys === undefined) this.#options.requestReconcile();
    for (const publicKey of keys ?? []) this.#add(`tunnel ${publicKey}`, { kind: "tunnel", publicKey });
  }

  /** Holds updates back during a reconcile, which covers the changes that are pending at its start. */
  supersede(reconcile: () => Promise<void>): Promise<void> {
    return this.#lock.run(() => {
      this.#pending.clear();
      this.#hasOverflowed = false;
      return reconcile();
    });
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  #add(id: string, change: MeshChange): void {
    if (this.#hasOverflowed) return;
    const earlier = this.#pending.get(id);
    if (earlier === undefined && this.#pending.size >= MAX_PENDING) {
      this.#pending.clear();
      this.#hasOverflowed = true;
      this.#options.requestReconcile();
      return;
    }
    const merged = earlier && "previous" in earlier ? { ...change, previous: earlier.previous } : change;
    this.#pending.set(id, merged as MeshChange);
    this.#queue.add();
  }

  async #applyPending(signal: AbortSignal): Promise<void> {
    const { reconciler, tunnels, reconcileNow, onUpdate, onApplied } = this.#options;
    const changes = [...this.#pending.values()];
    this.#pending.clear();
    const applied: HostChanges[] = [];
    for (const change of changes) {
      if (applied.length > 0) await setImmediate(undefined, { signal });
      const update = reconciler.update(change, tunnels.progress);
      if (update !== undefined) onUpdate(update);
      if (update === undefined || !(await reconciler.applyUpdate(update, signal))) {
        reconcileNow();
        break;
      }
      tunnels.patch(update.plan.topology, update.tunnels);
      applied.push(update.changes);
    }
    const [first] = applied;
    const peers = applied.flatMap(({ device }) => device?.peers ?? []);
    if (first !== undefined) onApplied(peers.length === 0 ? undefined : { ...first, device: { peers } });
  }
}

/** The parts of a summary that depend on endpoints. Summarizing the plan again would pass over the mesh. */
export function updateSummary(summary: PlanSummary, { plan, tunnels }: PlanUpdate): PlanSummary {
  const candidates = tunnels.length === 0 ? undefined : new Map(summary.candidates);
  for (const { peer, choice } of tunnels) {
    if (choice !== undefined && choice.candidates.length > 1)
      candidates?.set(peer.publicKey, choice.candidates);
    else candidates?.delete(peer.publicKey);
  }
  const topology = { ...plan.topology, publishedEndpoints: summary.topology.publishedEndpoints };
  return { ...summary, ...(candidates && { candidates }), inboundOnly: plan.inboundOnlyPeers, topology };
}
