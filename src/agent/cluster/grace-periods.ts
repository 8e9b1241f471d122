/**
 * Remembers the prefixes of removed ClusterMesh Peers for a while. A prefix that no object claims follows the
 * default route, so traffic that is still sent to it would leave unencrypted. Times are monotonic
 * milliseconds.
 */
import { CLUSTERMESH_LABELS, type PeerObject } from "../../mesh/index.ts";

/**
 * A prefix or key may belong to only one Peer, so the ClusterMesh controller removes it from one before
 * adding it to another. The writes are usually a fraction of a second apart, and seconds when many Peers
 * change.
 */
const PEER_GRACE_MS = 5_000;

interface RemovedPrefix {
  /** The Peer as it was when it had the prefix. */
  readonly peer: PeerObject;
  readonly until: number;
}

/** Keeps a prefix with its ClusterMesh Peer until another Peer claims it or the grace period ends. */
export class PeerGracePeriod {
  #previous: ReadonlyMap<string, PeerObject> = new Map();
  readonly #removed = new Map<string, RemovedPrefix>();

  /** Returns the Peers to plan with. */
  update(current: ReadonlyMap<string, PeerObject>, now: number): readonly PeerObject[] {
    const peers = [...current.values()];
    for (const [name, peer] of this.#previous) {
      if (current.get(name) === peer) continue;
      for (const prefix of allowedIPsOf(peer))
        this.#removed.set(prefix, { peer, until: now + PEER_GRACE_MS });
    }
    this.#previous = new Map([...current].filter(([, peer]) => isClusterMeshPeer(peer)));
    if (this.#removed.size === 0) return peers;

    const claimed = new Set(peers.flatMap(allowedIPsOf));
    for (const [prefix, { peer, until }] of this.#removed) {
      const successor = current.get(peer.metadata.name);
      const hasNewKey = successor !== undefined && keyOf(successor) !== keyOf(peer);
      if (until <= now || claimed.has(prefix) || hasNewKey) this.#removed.delete(prefix);
    }
    return withRemovedPrefixes(peers, this.#removed);
  }

  /** Undefined if no grace period is running. */
  nextExpiryInMs(now: number): number | undefined {
    if (this.#removed.size === 0) return undefined;
    const first = [...this.#removed.values()].reduce((min, { until }) => Math.min(min, until), Infinity);
    return Math.max(0, first - now);
  }
}

/** A key may appear only once, so a removed prefix goes to the Peer that has its key now, if there is one. */
function withRemovedPrefixes(
  peers: readonly PeerObject[],
  removed: ReadonlyMap<string, RemovedPrefix>,
): readonly PeerObject[] {
  const byKey = new Map<string | undefined, { readonly peer: PeerObject; readonly prefixes: string[] }>();
  for (const [prefix, { peer }] of removed) {
    const entry = byKey.get(keyOf(peer));
    if (entry === undefined) byKey.set(keyOf(peer), { peer, prefixes: [prefix] });
    else entry.prefixes.push(prefix);
  }
  const existing = peers.map((peer) => {
    const entry = byKey.get(keyOf(peer));
    byKey.delete(keyOf(peer));
    return entry === undefined ? peer : withAllowedIPs(peer, [...allowedIPsOf(peer), ...entry.prefixes]);
  });
  return [...existing, ...[...byKey.values()].map(({ peer, prefixes }) => withAllowedIPs(peer, prefixes))];
}

function withAllowedIPs(peer: PeerObject, allowedIPs: readonly string[]): PeerObject {
  return { ...peer, spec: { ...peer.spec, allowedIPs } };
}

function keyOf({ spec }: PeerObject): string | undefined {
  return spec?.publicKey;
}

function allowedIPsOf({ spec }: PeerObject): readonly string[] {
  return spec?.allowedIPs ?? [];
}

function isClusterMeshPeer({ metadata }: PeerObject): boolean {
  return metadata.labels?.[CLUSTERMESH_LABELS.mesh] !== undefined;
}
