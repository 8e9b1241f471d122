import { type Clock, errorMessage } from "../../runtime/index.ts";
import {
  diffPeers,
  type ObservedPeer,
  type PeerDiff,
  type ShrinkGuard,
  usedGateways,
  withGateways,
  withoutFailover,
  withoutMoves,
} from "../plan/index.ts";
import type { PairSyncStatus } from "../status/index.ts";
import type { Assignment } from "./assignments.ts";
import type { ObservedPeers } from "./sink.ts";
import { writePeers } from "./write.ts";

/** A mass removal needs a second list at least 60 s later. The extra second allows for an early timer. */
const RELIST_MS = 61_000;

/** How often a pair that holds back a change of leader checks whether the source is back. */
const HOLD_POLL_MS = 500;

export interface PairOptions {
  readonly clock: Clock;
  /** Checked before each write. */
  readonly mayWrite: () => boolean;
  /** Called when the status of a pair of this mesh may have changed. */
  readonly onSynced: (meshUid: string) => void;
  /** Finds the pair that `Assignment.reverse` identifies. */
  readonly reverseOf: (assignment: Assignment) => Pair | undefined;
  readonly queue: (pair: Pair, delayMs: number) => void;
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
  /** The target's gateways that the source uses, as of the last reconcile. */
  #gateways = "";
  /** The target accepted a Peer only without its annotations. It is asked again after a restart. */
  #deniesAnnotations = false;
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
        desired: carriers(peers).length,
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
      assignment.gateways === previous.gateways &&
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

  /** Queues the reverse pair if its Peers name other gateways than the target now uses. */
  updateReverse(): void {
    const reverse = this.#options.reverseOf(this.#assignment);
    if (reverse === undefined) return;
    if ((this.#usedGateways() ?? reverse.#gateways) !== reverse.#gateways) this.#options.queue(reverse, 0);
  }

  /** Resolves to the first write error, if any. Rejects only with internal errors. */
  async reconcile(signal: AbortSignal): Promise<unknown> {
    const { clock, mayWrite, onSynced } = this.#options;
    const assignment = this.#assignment;
    const observed = assignment.target.peers;
    if (!mayWrite()) this.#behindSince = undefined;
    if (observed === undefined || !this.#canWrite(signal)) return undefined;
    this.updateReverse();
    const peers = this.#desiredPeers(observed);
    const changes = this.#diff(peers, observed);
    const error = await writePeers(changes, {
      target: assignment.target,
      observed,
      signal,
      canWrite: () => this.#canWrite(signal),
      // The other end starts to move as soon as the previous leader's Peer has released its prefixes.
      onMoved: () => this.updateReverse(),
      onAnnotationsDenied: () => {
        this.#deniesAnnotations = true;
        this.#options.queue(this, 0);
      },
    });
    if (!this.#canWrite(signal)) return undefined;
    this.updateReverse();

    const desired = carriers(peers);
    const upToDate = desired.filter(({ name, text }) => observed.get(name)?.text === text).length;
    const isComplete = upToDate + changes.conflicts.length >= desired.length;
    const isSynced = error === undefined && changes.heldBack.length === 0 && isComplete;
    const hasWritten = changes.apply.length + changes.remove.length > 0;
    const status: PairSyncStatus = {
      upToDate,
      desired: desired.length,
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

  /** Undefined while the target's Peers are unknown. */
  #usedGateways(): string | undefined {
    const { gateways = [], target } = this.#assignment;
    return target.peers && usedGateways(gateways, target.peers);
  }

  /** Adapts the planned Peers to the state of the reverse pair. */
  #desiredPeers(observed: ObservedPeers): Assignment["peers"] {
    const { peers, gateways = [], nodeList } = this.#assignment;
    const reverse = this.#options.reverseOf(this.#assignment);
    if (reverse === undefined) return peers;
    this.#gateways = reverse.#usedGateways() ?? this.#gateways;
    const annotated = this.#deniesAnnotations ? withoutFailover(peers) : withGateways(peers, this.#gateways);
    if (nodeList?.isLive() && !reverse.#deniesAnnotations) return annotated;
    const held = withoutMoves(annotated, gateways, observed);
    if (held !== annotated && !reverse.#deniesAnnotations) this.#options.queue(this, HOLD_POLL_MS);
    return held;
  }

  #diff(peers: Assignment["peers"], observed: ObservedPeers): PeerDiff {
    const { mesh, source, target, adopts, removeAtOnce, mismatchedNetworks, nodeList } = this.#assignment;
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
}

/** The Peers that carry traffic. Only these are counted. */
function carriers(peers: Assignment["peers"]) {
  return [...peers.values()].filter(({ isStandby }) => !isStandby);
}
