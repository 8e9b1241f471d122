import { type ListWatch, PEERS, type ReflectorStatus, WriteThroughCache } from "../../../kube/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import type { DesiredPeer, ObservedPeer, RawPeer } from "../../plan/index.ts";
import type { ObservedPeers, PeerGroup } from "../../sync/sink.ts";

export interface PeerCacheOptions {
  readonly client: ListWatch;
  readonly clock: Clock;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  readonly read: (raw: RawPeer) => ObservedPeer;
  /** Called with the old and new version of a changed Peer, or with undefined after a complete list. */
  readonly onChange: (peers: readonly ObservedPeer[] | undefined) => void;
  readonly onStatus: (status: ReflectorStatus) => void;
}

type MutableGroup = PeerGroup & { readonly peers: ObservedPeer[] };

/**
 * The Peers of one cluster, grouped by their labels. They store no resource version, so that clusters can share
 * equal ones.
 */
export class PeerCache extends WriteThroughCache<ObservedPeer> implements ObservedPeers {
  /** Maintained incrementally, because a cluster has thousands of Peers and every plan reads the groups. */
  #groups: Map<string, MutableGroup> | undefined;

  constructor({ client, clock, random, read, onChange, onStatus }: PeerCacheOptions) {
    super({
      client,
      clock,
      random,
      resource: PEERS,
      watchList: true,
      project: read,
      keyOf: (peer) => peer.name,
      onChange: (known, after, _isOwn, event) => {
        this.#regroup(known, after);
        if (event === undefined || !this.reflector.synced) return;
        const before = event.kind === "added" ? undefined : event.previous;
        // Our own deletions and key changes are still reported: another pair may be waiting for the key.
        const hasSameKey = before === undefined || before.publicKey === after?.publicKey;
        const isEcho = known !== before && after !== undefined && known?.text === after.text && hasSameKey;
        if (!isEcho) onChange([before, after].flatMap((peer) => peer ?? []));
      },
      onSynced: () => {
        this.#groups = undefined;
        onChange(undefined);
      },
      onStatus,
    });
  }

  groups(): Iterable<PeerGroup> {
    if (this.#groups === undefined) {
      this.#groups = new Map();
      for (const peer of this.values()) this.#regroup(undefined, peer);
    }
    return this.#groups.values();
  }

  *relevantTo(
    mesh: string,
    source: string,
    desired: ReadonlyMap<string, DesiredPeer>,
  ): Iterable<ObservedPeer> {
    const isLabelled = (peer: Pick<ObservedPeer, "mesh" | "source">) =>
      peer.mesh === mesh && peer.source === source;
    for (const group of this.groups()) if (isLabelled(group)) yield* group.peers;
    const missingKeys = new Set<ObservedPeer["publicKey"]>();
    for (const { name, publicKey } of desired.values()) {
      const peer = this.get(name);
      if (peer !== undefined && !isLabelled(peer)) yield peer;
      else if (peer?.publicKey !== publicKey) missingKeys.add(publicKey);
    }
    if (missingKeys.size === 0) return;
    for (const peer of this.values()) {
      if (missingKeys.has(peer.publicKey) && !isLabelled(peer) && !desired.has(peer.name)) yield peer;
    }
  }

  #regroup(before: ObservedPeer | undefined, after: ObservedPeer | undefined): void {
    const groups = this.#groups;
    if (groups === undefined || before === after) return;
    if (before !== undefined) removeFromGroup(groups, before);
    if (after?.mesh === undefined) return;
    const { mesh, source, owner } = after;
    const group = groups.get(groupKey(after));
    if (group === undefined) groups.set(groupKey(after), { mesh, source, owner, peers: [after] });
    else group.peers.push(after);
  }
}

function groupKey({ mesh, source, owner }: ObservedPeer): string {
  return `${mesh} ${source} ${owner}`;
}

function removeFromGroup(groups: Map<string, MutableGroup>, peer: ObservedPeer): void {
  const peers = groups.get(groupKey(peer))?.peers ?? [];
  const index = peers.findIndex(({ name }) => name === peer.name);
  if (index >= 0) peers.splice(index, 1);
  if (peers.length === 0) groups.delete(groupKey(peer));
}
