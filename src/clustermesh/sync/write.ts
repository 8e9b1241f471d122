/** Carries out the diff of one pair. */
import { isForbidden, isNotFound, StatusError } from "../../kube/index.ts";
import { type DesiredPeer, haveSameClaims, type PeerDiff, withoutAnnotations } from "../plan/index.ts";
import type { ObservedPeers, PeerSink } from "./sink.ts";

/** So many 403s in one reconcile indicate a missing permission, and not single Peers that were rejected. */
const MAX_FORBIDDEN = 5;

export interface WriteContext {
  readonly target: PeerSink;
  readonly observed: ObservedPeers;
  readonly signal: AbortSignal;
  /** Checked before each write. */
  readonly canWrite: () => boolean;
  /** Called after writes that may have moved prefixes. */
  readonly onMoved: () => void;
  readonly onAnnotationsDenied: () => void;
}

/**
 * A key or prefix that moves between Peers must never be on both. Deletions therefore come first, then the
 * updates that change a key or prefix, one by one in the planned order, then the rest. Agents keep a released
 * prefix on its Peer until another one takes it, so this order loses no packet.
 *
 * Standbys come last. A standby whose own tunnel worked before its leader's would take over.
 * @returns The first error, if any.
 */
export async function writePeers(changes: PeerDiff, context: WriteContext): Promise<unknown> {
  const { target, observed, signal, canWrite, onMoved } = context;
  const failures = new WriteFailures();
  const attempt = async (write: () => Promise<void>) => {
    if (failures.shouldStop || !canWrite()) return;
    await write().catch((error: unknown) => failures.add(error));
  };
  const apply = (peer: DesiredPeer) => attempt(() => applyOrFallBack(peer, context));

  await target.writeLimit.runAll(changes.remove, (peer) => attempt(() => target.remove(peer, signal)));
  if (changes.remove.length > 0) onMoved();
  // A Peer that could not be deleted still holds its key.
  const keysInUse = new Set(changes.remove.flatMap(({ name }) => observed.get(name)?.publicKey ?? []));
  const ordered: DesiredPeer[] = [];
  const independent: DesiredPeer[] = [];
  const standbys: DesiredPeer[] = [];
  for (const peer of changes.apply) {
    const existing = observed.get(peer.name);
    if (existing === undefined && keysInUse.has(peer.publicKey)) continue;
    if (existing !== undefined && !haveSameClaims(existing.text, peer.text)) ordered.push(peer);
    else (peer.isStandby ? standbys : independent).push(peer);
  }
  for (const peer of ordered) {
    await target.writeLimit.run(() => apply(peer));
    onMoved();
  }
  await target.writeLimit.runAll(independent, apply);
  await target.writeLimit.runAll(standbys, apply);
  return failures.first;
}

/** A policy that rejects what failover adds must not keep the Peers that carry traffic from being written. */
async function applyOrFallBack(peer: DesiredPeer, context: WriteContext): Promise<void> {
  const { target, observed, signal } = context;
  try {
    await target.apply(peer, signal);
  } catch (error) {
    if (!isDenial(error)) throw error;
    if (peer.isStandby) {
      // A previous leader would otherwise keep the prefixes that the new one needs.
      const existing = observed.get(peer.name);
      if (existing !== undefined) await target.remove(existing, signal);
      return;
    }
    const plain = withoutAnnotations(peer);
    if (plain.text === peer.text) throw error;
    await target.apply(plain, signal);
    context.onAnnotationsDenied();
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

/** Admission denies with 400, 403 or 422, depending on the policy. A conflict is worth another attempt. */
function isDenial(error: unknown): boolean {
  return error instanceof StatusError && [400, 403, 422].includes(error.status);
}
