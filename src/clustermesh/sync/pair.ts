import { isForbidden, isNotFound, StatusError } from "../../kube/index.ts";
import { type Clock, errorMessage } from "../../runtime/index.ts";
import {
  type DesiredPeer,
  diffPeers,
  type ObservedPeer,
  type PeerDiff,
  type ShrinkGuard,
} from "../plan/index.ts";
import type { PairSyncStatus } from "../status/index.ts";
import type { Assignment } from "./assignments.ts";
import type { ObservedPeers } from "./sink.ts";

/** A mass removal needs a second list at least 60 s later. The extra second allows for an early timer. */
const RELIST_MS = 61_000;

/** So many 403s in one reconcile indicate a missing permission, and not single Peers that were rejected. */
const MAX_FORBIDDEN = 5;

export interface PairOptions {
  readonly clock: Clock;
  /** Checked before each write. */
  readonly mayWrite: () => boolean;
  /** Called when the status of a pair of this mesh may have changed. */
  readonly onSynced: (meshUid: string) => void;
}

/** Syncs the Peers that one target cluster holds for one member of one mesh. */
export class Pair {
  readonly #options: PairOptions;
  #assignment: Assignment;
  #lastSync: { readonly assignment: Assignment; readonly status: PairSyncStatus } | undefined;
  /** Monotonic time. Undefined while the target is in the desired state. */
  #behindSince: number | undefined;
  #guard: (ShrinkGuard & { readonly listedAt: number }) | undefined;
  /** While foreign Peers conflict with ours, a change to any Peer in the target may end the conflict. */
  #hasConflicts = false;
  /** Handed-over Peers were skipped, so the next assignment needs a reconcile even if it is unchanged. */
  #awaitsPlan = false;
  #cancelRelist = () => {};

  constructor(assignment: Assignment, options: PairOptions) {
    this.#assignment = assignment;
    this.#options = options;
    this.#behindSince = options.clock.elapsed();
  }

  get assignment(): Assignment {
    return this.#assignment;
  }

  /** Undefined until the target has been compared with the current assignment. */
  get status(): PairSyncStatus | undefined {
    const { peers, target } = this.#assignment;
    const { error } = target;
    if (error !== undefined) {
      const upToDate = this.#lastSync?.status.upToDate ?? 0;
      return {
        upToDate,
        desired: peers.size,
        heldBack: 0,
        error: errorMessage(error),
        conflicts: [],
      };
    }
    return this.#lastSync?.assignment.peers === peers ? this.#lastSync.status : undefined;
  }

  /** Whether a confirmed removal was attempted. Peers that could not be removed are then guarded again. */
  get hasUsedConfirmation(): boolean {
    return this.#lastSync?.assignment.removeAtOnce === true || this.#assignment.target.peers === undefined;
  }

  /** How long the target has differed from the desired state. Always 0 on a standby replica. */
  get secondsBehind(): number {
    return this.#behindSince === undefined ? 0 : (this.#options.clock.elapsed() - this.#behindSince) / 1000;
  }

  /** Takes a new assignment for the same target. Returns whether it needs a reconcile. */
  update(assignment: Assignment): boolean {
    const previous = this.#assignment;
    this.#assignment = assignment;
    const isRelisted = this.#guard !== undefined && assignment.nodeList?.listedAt !== this.#guard.listedAt;
    const isSame =
      assignment.peers === previous.peers &&
      assignment.adopts === previous.adopts &&
      assignment.removeAtOnce === previous.removeAtOnce &&
      assignment.mismatchedNetworks === previous.mismatchedNetworks;
    if (isSame && !isRelisted && !this.#awaitsPlan) return false;
    this.#behindSince ??= this.#options.clock.elapsed();
    return true;
  }

  isAffectedBy({ name, mesh, source }: ObservedPeer): boolean {
    const own = this.#assignment;
    return this.#hasConflicts || (mesh === own.mesh.name && source === own.source) || own.peers.has(name);
  }

  /** Resolves to the first write error, if any. Rejects only with internal errors. */
  async reconcile(signal: AbortSignal): Promise<unknown> {
    const { clock, mayWrite, onSynced } = this.#options;
    const assignment = this.#assignment;
    const observed = assignment.target.peers;
    if (!mayWrite()) this.#behindSince = undefined;
    if (observed === undefined || !this.#canWrite(signal)) return undefined;
    const changes = this.#diff(observed);
    const error = await this.#write(changes, observed, signal);
    if (!this.#canWrite(signal)) return undefined;

    const desired = assignment.peers;
    const upToDate = [...desired.values()].filter(
      ({ name, text }) => observed.get(name)?.text === text,
    ).length;
    const isComplete = upToDate + changes.conflicts.length >= desired.size;
    const isSynced = error === undefined && changes.heldBack.length === 0 && isComplete;
    const hasWritten = changes.apply.length + changes.remove.length > 0;
    const status: PairSyncStatus = {
      upToDate,
      desired: desired.size,
      heldBack: changes.heldBack.length,
      syncedAt: isSynced && hasWritten ? Math.floor(clock.now() / 1000) : this.#lastSync?.status.syncedAt,
      error: error === undefined ? undefined : errorMessage(error),
      conflicts: changes.conflicts,
    };
    this.#lastSync = { assignment, status };
    this.#behindSince = isSynced ? undefined : (this.#behindSince ?? clock.elapsed());
    onSynced(assignment.mesh.uid);
    return error;
  }

  close(): void {
    this.#cancelRelist();
  }

  #canWrite(signal: AbortSignal): boolean {
    return !signal.aborted && this.#options.mayWrite() && this.#assignment.target.isWritable;
  }

  #diff(observed: ObservedPeers): PeerDiff {
    const { mesh, source, target, adopts, peers, removeAtOnce, mismatchedNetworks, nodeList } =
      this.#assignment;
    const listedAt = nodeList?.listedAt ?? 0;
    // The plan omits a Peer that was foreign when it was made. Do not delete it: the next plan adopts it.
    const isHandedOver = (peer: ObservedPeer) =>
      peer.mesh === mesh.name && peer.source === source && target.isHandedOver(peer);
    const relevant = [...observed.relevantTo(mesh.name, source, peers)];
    const compared = relevant.filter((peer) => !isHandedOver(peer));
    this.#awaitsPlan = compared.length < relevant.length;
    const changes = diffPeers({
      mesh,
      source,
      adopts,
      desired: peers,
      observed: compared,
      removeAtOnce,
      mismatchedNetworks,
      guard: this.#guard,
      now: this.#options.clock.elapsed() / 1000,
      listedAt: listedAt / 1000,
    });
    // Only a new guard resets the timer, so that frequent reconciles cannot postpone the list for ever.
    if (changes.guard?.firstSeenAt !== this.#guard?.firstSeenAt) {
      this.#cancelRelist();
      if (changes.guard !== undefined) {
        this.#cancelRelist = this.#options.clock.after(RELIST_MS, () => this.#assignment.nodeList?.relist());
      }
    }
    this.#guard = changes.guard && { ...changes.guard, listedAt };
    this.#hasConflicts = changes.conflicts.length > 0;
    return changes;
  }

  /**
   * A key or prefix that moves between Peers must never be on both. Deletions therefore come first, then
   * updates one by one in the planned order, then creations. Resolves to the first error, if any.
   */
  async #write(changes: PeerDiff, observed: ObservedPeers, signal: AbortSignal): Promise<unknown> {
    const { target } = this.#assignment;
    const failures = new WriteFailures();
    const attempt = async (write: () => Promise<void>) => {
      if (failures.shouldStop || !this.#canWrite(signal)) return;
      await write().catch((error: unknown) => failures.add(error));
    };
    const apply = (peer: DesiredPeer) => attempt(() => target.apply(peer, signal));

    await target.writeLimit.runAll(changes.remove, (peer) => attempt(() => target.remove(peer, signal)));
    // A Peer that could not be deleted still holds its key.
    const keysInUse = new Set(changes.remove.flatMap(({ name }) => observed.get(name)?.publicKey ?? []));
    const updates = changes.apply.filter(({ name }) => observed.get(name) !== undefined);
    const creations = changes.apply.filter(
      ({ name, publicKey }) => observed.get(name) === undefined && !keysInUse.has(publicKey),
    );
    for (const peer of updates) await target.writeLimit.run(() => apply(peer));
    await target.writeLimit.runAll(creations, apply);
    return failures.first;
  }
}

/** The failed writes of one reconcile. */
class WriteFailures {
  first: unknown;
  /** Whether further writes would fail too. */
  shouldStop = false;
  #forbidden = 0;

  add(error: unknown): void {
    this.first ??= error;
    if (isForbidden(error)) this.#forbidden += 1;
    if (!isRejectionOfOnePeer(error) || this.#forbidden >= MAX_FORBIDDEN) this.shouldStop = true;
  }
}

function isRejectionOfOnePeer(error: unknown): boolean {
  if (!(error instanceof StatusError) || isNotFound(error)) return false;
  return error.status >= 400 && error.status < 500 && ![401, 429].includes(error.status);
}
