/**
 * Compares the desired and observed Peers of one pair, and orders the writes.
 *
 * Kilo's agents identify a Peer by its key. If two Peers have the same key, they use either one, and removing
 * or changing one of them removes the key from the device. So a key must never be on two Peers at once.
 */
import type { Prefix } from "../../../ip/index.ts";
import type { DesiredPeer, MemberPlan, ObservedPeer, PairPlan, Problem } from "../model.ts";
import { allowedIPsOf } from "./manifest.ts";
import { applyShrinkGuard, carriesAnyOf, releaseClaimedPrefixes, type ShrinkGuard } from "./removal.ts";

export interface DesiredPairState {
  readonly peers: ReadonlyMap<string, DesiredPeer>;
  /** Bypasses the shrink guard, for example because the entry was removed or the removal was confirmed. */
  readonly removeAtOnce: boolean;
  /** See `MemberPlan`. Peers in these networks are kept until the mismatch is corrected. */
  readonly mismatchedNetworks?: readonly Prefix[] | undefined;
}

export function desiredPairState(
  { isConfirmed, mismatchedNetworks }: MemberPlan,
  { peers, removeAtOnce }: PairPlan,
): DesiredPairState {
  return { peers, removeAtOnce: isConfirmed === true || removeAtOnce === true, mismatchedNetworks };
}

/** The desired state for orphaned Peers. */
export const REMOVE_ALL_PEERS: DesiredPairState = {
  peers: new Map(),
  removeAtOnce: true,
};

export interface PeerDiffInput extends Omit<DesiredPairState, "peers"> {
  readonly mesh: { readonly name: string; readonly uid: string };
  readonly source: string;
  readonly desired: ReadonlyMap<string, DesiredPeer>;
  /**
   * Must include the target's Peers that have this mesh's and source's labels, that have a desired name, or
   * that have the key of a desired Peer that does not exist yet.
   */
  readonly observed: Iterable<ObservedPeer>;
  /**
   * Whether this mesh owns Peers that have its labels but no owner label, as kilo-clustermesh-operator wrote
   * them. False if they could belong to another mesh of the same name.
   */
  readonly adopts: boolean;
  /** From the previous diff of this pair. */
  readonly guard?: ShrinkGuard | undefined;
  /** Monotonic seconds. */
  readonly now: number;
  /** When the source's nodes were last listed completely, on the same clock. */
  readonly listedAt: number;
}

export interface PeerDiff {
  /** In order: a Peer that releases a key or prefix comes before the Peer that takes it over. */
  readonly apply: readonly DesiredPeer[];
  /** To be removed before anything is applied. A Peer that is also in `apply` is recreated. */
  readonly remove: readonly ObservedPeer[];
  /**
   * Peers whose removal is postponed, without the prefixes that desired Peers now claim. Those that lost
   * prefixes are also in `apply`.
   */
  readonly heldBack: readonly ObservedPeer[];
  /** Desired Peers that cannot be written, because another owner has their name or key. */
  readonly conflicts: readonly Problem[];
  readonly guard?: ShrinkGuard | undefined;
}

type PeersByName = ReadonlyMap<string, ObservedPeer>;

/** Never changes a Peer of another owner. A Peer whose key changed is updated in place. */
export function diffPeers(input: PeerDiffInput): PeerDiff {
  const { desired, mismatchedNetworks: protectedNetworks = [] } = input;
  const owned = new Map<string, ObservedPeer>();
  const foreign: ObservedPeer[] = [];
  for (const peer of input.observed) {
    if (isOwned(peer, input)) owned.set(peer.name, peer);
    else foreign.push(peer);
  }
  const blocked = findOwnerConflicts(foreign, desired, owned);
  const conflicts = [...blocked.values()];
  const changed = [...desired.values()].filter(({ name, text }) => {
    return !blocked.has(name) && owned.get(name)?.text !== text;
  });
  const obsolete = [...owned.values()].filter(({ name }) => !desired.has(name));
  const apply = orderWrites(changed, owned);
  const recreated = breakKeyCycles(apply, owned);
  if (obsolete.length === 0 || input.removeAtOnce) {
    return { apply, remove: [...obsolete, ...recreated], heldBack: [], conflicts };
  }

  const keys = new Set([...desired.values()].map(({ publicKey }) => publicKey));
  // Removing a standby or the old name of a key interrupts no traffic.
  const isDispensable = ({ publicKey, isStandby }: ObservedPeer) =>
    isStandby === true || (publicKey !== undefined && keys.has(publicKey));
  const missing = obsolete.filter((peer) => !isDispensable(peer));
  const protectedPeers = missing.filter((peer) => carriesAnyOf(peer, protectedNetworks));
  const unprotected = missing.filter((peer) => !protectedPeers.includes(peer));
  const total = [...owned.values()].filter(({ isStandby }) => !isStandby).length;
  const { removable, postponed, guard } = applyShrinkGuard(unprotected, total, input);
  const trimmed = releaseClaimedPrefixes([...protectedPeers, ...postponed], desired, input.mesh.uid);
  const rewritten = trimmed.flatMap(({ after, isChanged }) =>
    isChanged && after !== undefined ? after : [],
  );
  const emptied = trimmed.flatMap(({ before, after }) => (after === undefined ? before : []));
  return {
    apply: [...rewritten, ...apply],
    remove: [...obsolete.filter(isDispensable), ...recreated, ...removable, ...emptied],
    heldBack: trimmed.flatMap(({ after }) => after ?? []),
    conflicts,
    guard,
  };
}

function isOwned({ mesh, source, owner }: ObservedPeer, input: PeerDiffInput): boolean {
  const hasLabels = mesh === input.mesh.name && source === input.source;
  return hasLabels && (owner === undefined ? input.adopts : owner === input.mesh.uid);
}

/** Finds desired Peers whose name or key another owner has, as happens after a mesh or entry is renamed. */
function findOwnerConflicts(
  foreign: readonly ObservedPeer[],
  desired: DesiredPairState["peers"],
  owned: PeersByName,
): ReadonlyMap<string, Problem> {
  const conflicts = new Map<string, Problem>();
  for (const other of foreign) {
    if (desired.has(other.name)) {
      conflicts.set(other.name, { reason: "Conflict", message: describeOwner(other) });
      continue;
    }
    const peer = [...desired.values()].find(({ publicKey }) => publicKey === other.publicKey);
    if (peer === undefined || owned.get(peer.name)?.publicKey === peer.publicKey) continue;
    const message = `${describeOwner(other)}; it has the key of "${peer.name}", which cannot be written until it is removed`;
    conflicts.set(peer.name, { reason: "Conflict", message });
  }
  return conflicts;
}

function describeOwner({ name, mesh, source, owner }: ObservedPeer): string {
  if (mesh === undefined) return `Peer "${name}" already exists and belongs to no mesh`;
  return `Peer "${name}" belongs to cluster "${source ?? ""}" of mesh "${mesh}" (owner ${owner ?? "unknown"})`;
}

/** Sorts topologically, so that keys and prefixes are released first. A cycle is cut at its first Peer. */
function orderWrites(changed: readonly DesiredPeer[], owned: PeersByName): readonly DesiredPeer[] {
  if (changed.length < 2) return changed;
  const releasedBy = findReleases(changed, owned);
  if (releasedBy.size === 0) return changed;
  const ordered: DesiredPeer[] = [];
  const visited = new Set<DesiredPeer>();
  const visit = (peer: DesiredPeer | undefined) => {
    if (peer === undefined || visited.has(peer)) return;
    visited.add(peer);
    for (const claim of [peer.publicKey, ...allowedIPsOf(peer.text)]) visit(releasedBy.get(claim));
    ordered.push(peer);
  };
  changed.forEach(visit);
  return ordered;
}

/** Maps each key and prefix that an update removes from a Peer to that Peer. */
function findReleases(changed: readonly DesiredPeer[], owned: PeersByName): ReadonlyMap<string, DesiredPeer> {
  const releases = new Map<string, DesiredPeer>();
  for (const peer of changed) {
    const current = owned.get(peer.name);
    if (current === undefined) continue;
    const kept = new Set(allowedIPsOf(peer.text));
    for (const prefix of allowedIPsOf(current.text)) if (!kept.has(prefix)) releases.set(prefix, peer);
    if (current.publicKey !== undefined && current.publicKey !== peer.publicKey) {
      releases.set(current.publicKey, peer);
    }
  }
  return releases;
}

/** Finds the Peers to remove first because keys move in a cycle, as when two machines swap their names. */
function breakKeyCycles(ordered: readonly DesiredPeer[], owned: PeersByName): readonly ObservedPeer[] {
  const holders = new Map<string, ObservedPeer>();
  for (const { name } of ordered) {
    const peer = owned.get(name);
    if (peer?.publicKey !== undefined) holders.set(peer.publicKey, peer);
  }
  if (holders.size === 0) return [];
  return ordered.flatMap(({ name, publicKey }) => {
    const oldKey = owned.get(name)?.publicKey;
    if (oldKey !== undefined && holders.get(oldKey)?.name === name) holders.delete(oldKey);
    const holder = holders.get(publicKey);
    holders.delete(publicKey);
    return holder === undefined || holder.name === name ? [] : [holder];
  });
}
