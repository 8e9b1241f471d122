import {
  createReflector,
  type ListWatch,
  PEERS,
  type Reflector,
  type ReflectorStatus,
} from "../../../kube/index.ts";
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

/** The Peers of one cluster: the watch cache, overlaid with the results of our own recent writes. */
export class PeerCache implements ObservedPeers {
  readonly reflector: Reflector<ObservedPeer>;
  /**
   * Write results that the watch has not delivered yet. Undefined marks a deletion. Without this overlay, a
   * reconcile right after another would repeat all of its writes.
   */
  readonly #written = new Map<string, ObservedPeer | undefined>();
  /** Peers with a write in progress and no watch event since it began. */
  readonly #inFlight = new Set<string>();
  /** Maintained incrementally, because a cluster has thousands of Peers and every plan reads the groups. */
  #groups: Map<string, MutableGroup> | undefined;

  constructor({ client, clock, random, read, onChange, onStatus }: PeerCacheOptions) {
    this.reflector = createReflector<ObservedPeer>({
      client,
      clock,
      random,
      resource: PEERS,
      watchList: true,
      project: read,
      keyOf: (peer) => peer.name,
      onChange: (change) => {
        const after = change.kind === "removed" ? undefined : change.object;
        const before = change.kind === "added" ? undefined : change.previous;
        const wasWritten = this.#written.has(change.name);
        const known = wasWritten ? this.#written.get(change.name) : before;
        this.#written.delete(change.name);
        this.#inFlight.delete(change.name);
        this.#regroup(known, after);
        // Our own deletions and key changes are still reported: another pair may be waiting for the key.
        const hasSameKey = before === undefined || before.publicKey === after?.publicKey;
        const isEcho = wasWritten && after !== undefined && known?.text === after.text && hasSameKey;
        if (isEcho || !this.reflector.synced) return;
        onChange([before, after].flatMap((peer) => peer ?? []));
      },
      onSynced: () => {
        this.#written.clear();
        this.#groups = undefined;
        onChange(undefined);
      },
      onStatus,
    });
  }

  get(name: string): ObservedPeer | undefined {
    return this.#written.has(name) ? this.#written.get(name) : this.reflector.items().get(name);
  }

  *all(): Iterable<ObservedPeer> {
    for (const [name, peer] of this.reflector.items()) if (!this.#written.has(name)) yield peer;
    for (const peer of this.#written.values()) if (peer !== undefined) yield peer;
  }

  groups(): Iterable<PeerGroup> {
    if (this.#groups === undefined) {
      this.#groups = new Map();
      for (const peer of this.all()) this.#regroup(undefined, peer);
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
    for (const peer of this.all()) {
      if (missingKeys.has(peer.publicKey) && !isLabelled(peer) && !desired.has(peer.name)) yield peer;
    }
  }

  /**
   * Runs a write and caches its result, unless a watch event arrived meanwhile, which may be newer.
   * @param send resolves to the stored Peer, or to undefined if it was deleted
   */
  async write(name: string, send: () => Promise<ObservedPeer | undefined>): Promise<void> {
    this.#inFlight.add(name);
    try {
      const peer = await send();
      if (!this.#inFlight.has(name)) return;
      this.#regroup(this.get(name), peer);
      if (this.reflector.items().get(name)?.text === peer?.text) this.#written.delete(name);
      else this.#written.set(name, peer);
    } finally {
      this.#inFlight.delete(name);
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
