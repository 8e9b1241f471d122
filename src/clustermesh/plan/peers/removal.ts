/** Decides when Peers that are no longer desired may be removed. */
import {
  containsPrefix,
  createPrefixIndex,
  familyBits,
  type Prefix,
  parsePrefix,
} from "../../../ip/index.ts";
import type { ClusterMeshObject } from "../../api/types.ts";
import type { DesiredPeer, MeshPlan, ObservedPeer } from "../model.ts";
import { allowedIPsOf, withAllowedIPs } from "./manifest.ts";

/** Longer than an agent restart, a relist or a mistaken annotation usually lasts. */
const CONFIRMATION_DELAY_SECONDS = 60;

/** This many Peers may always be removed unless they are the last, as when a small rack is replaced. */
const SMALL_REMOVAL = 3;

/** A postponed mass removal. It proceeds when a Node list taken at least a minute later confirms it. */
export interface ShrinkGuard {
  readonly firstSeenAt: number;
  readonly names: ReadonlySet<string>;
}

interface GuardDecision {
  readonly removable: readonly ObservedPeer[];
  readonly postponed: readonly ObservedPeer[];
  readonly guard?: ShrinkGuard | undefined;
}

/**
 * Postpones the removal of all or most Peers of a pair, so that one bad Node list cannot disconnect a
 * cluster.
 * @param total The number of the pair's existing Peers, including the obsolete ones.
 */
export function applyShrinkGuard(
  obsolete: readonly ObservedPeer[],
  total: number,
  state: { readonly guard?: ShrinkGuard | undefined; readonly now: number; readonly listedAt: number },
): GuardDecision {
  const { guard, now, listedAt } = state;
  const hasElapsed = guard !== undefined && listedAt - guard.firstSeenAt >= CONFIRMATION_DELAY_SECONDS;
  const isGuarded = ({ name }: ObservedPeer) => guard?.names.has(name) === true;
  const confirmed = hasElapsed ? obsolete.filter(isGuarded) : [];
  const unconfirmed = hasElapsed ? obsolete.filter((peer) => !isGuarded(peer)) : obsolete;
  if (!isMassRemoval(unconfirmed.length, total - confirmed.length)) {
    // After the agents are reinstalled, nodes return one by one. The last few must stay protected too.
    const postponed = hasElapsed ? [] : obsolete.filter(isGuarded);
    const removable = obsolete.filter((peer) => !postponed.includes(peer));
    return { removable, postponed, guard: postponed.length === 0 ? undefined : guard };
  }
  const isPending = guard !== undefined && !hasElapsed;
  return {
    removable: confirmed,
    postponed: unconfirmed,
    guard: isPending ? guard : { firstSeenAt: now, names: new Set(unconfirmed.map(({ name }) => name)) },
  };
}

function isMassRemoval(count: number, total: number): boolean {
  return count > 0 && (count === total || (count > SMALL_REMOVAL && count * 2 > total));
}

interface TrimmedPeer {
  readonly before: ObservedPeer;
  /** Undefined if no prefix is left. */
  readonly after: (ObservedPeer & DesiredPeer) | undefined;
  readonly isChanged: boolean;
}

/**
 * Strips postponed Peers of the prefixes that would take traffic from a desired Peer: equal prefixes, and
 * networks inside a desired one, which would be the longer match.
 *
 * Host addresses and networks inside a shared network are kept unless they are claimed exactly. They are
 * nodes in their LAN, or pod CIDRs whose network became shared only because its nodes are missing.
 * @param owner The mesh's UID, which is set on the Peers that change.
 */
export function releaseClaimedPrefixes(
  postponed: readonly ObservedPeer[],
  desired: ReadonlyMap<string, DesiredPeer>,
  owner: string,
): TrimmedPeer[] {
  if (postponed.length === 0) return [];
  const peers = [...desired.values()];
  const shared = new Set(peers.flatMap((peer) => peer.shared ?? []));
  const claims = createPrefixIndex(peers.flatMap(prefixesOf).map((prefix) => [prefix, undefined]));
  const isClaimed = (allowed: string) => {
    const prefix = parsePrefix(allowed);
    if (prefix === undefined) return true;
    const isHost = prefix.length === familyBits(prefix.family);
    return claims
      .covering(prefix)
      .some(([{ text }]) => text === prefix.text || !(isHost || shared.has(text)));
  };
  return postponed.map((before) => {
    const all = allowedIPsOf(before.text);
    const kept = all.filter((allowed) => !isClaimed(allowed));
    const { publicKey } = before;
    if (kept.length === 0 || publicKey === undefined) return { before, after: undefined, isChanged: true };
    if (kept.length === all.length) return { before, after: { ...before, publicKey }, isChanged: false };
    const text = withAllowedIPs(before.text, kept, owner);
    return { before, after: { ...before, publicKey, owner, text }, isChanged: true };
  });
}

/** The Peers of one mesh and source in one cluster. */
interface SourcePeers {
  readonly source: string | undefined;
  readonly peers: readonly ObservedPeer[];
}

/**
 * Returns a check for orphaned Peers, which bypass the shrink guard. Peers are orphaned if their source's
 * entry was removed, if they represent the target itself, or if the target is no longer a member.
 *
 * An entry may be renamed while its cluster is unlisted or mismatched. Its old Peers are recognized by their
 * networks, and kept until their replacements can be written.
 *
 * The check's `target` is the entry name of the cluster that contains the Peers. Pass undefined if it has no
 * entry or the mesh is being deleted.
 */
export function createOrphanCheck(
  { spec }: ClusterMeshObject,
  plan: MeshPlan | undefined,
): (group: SourcePeers, target: string | undefined) => boolean {
  const entries = spec?.clusters ?? [];
  const names = new Set(entries.map(({ name }) => name));
  const available = (plan?.members ?? []).filter(
    (member) => member.exported && member.mismatchedNetworks === undefined,
  );
  const unavailableNetworks = entries
    .filter((entry) => available.every(({ name }) => name !== entry.name))
    .flatMap(({ allowedNetworks }) => allowedNetworks.flatMap((text) => parsePrefix(text) ?? []));
  return ({ source, peers }, target) => {
    if (target === undefined || source === target) return true;
    if (source !== undefined && names.has(source)) return false;
    return !peers.some((peer) => carriesAnyOf(peer, unavailableNetworks));
  };
}

/** Whether one of the Peer's allowed IPs is inside one of the networks. */
export function carriesAnyOf(peer: ObservedPeer, networks: readonly Prefix[]): boolean {
  if (networks.length === 0) return false;
  return prefixesOf(peer).some((prefix) => networks.some((network) => containsPrefix(network, prefix)));
}

function prefixesOf({ text }: { readonly text: string }): Prefix[] {
  return allowedIPsOf(text).flatMap((allowed) => parsePrefix(allowed) ?? []);
}
