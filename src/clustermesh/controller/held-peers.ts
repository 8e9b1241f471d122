/** The Peers of one cluster, as far as known: what its API server says, and what we wrote since it said so. */

import {
  createReflector,
  type ListWatch,
  PEERS,
  type Reflector,
  type ReflectorStatus,
} from "../../kube/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { HeldPeer, RawPeer, WantedPeer } from "../plan/index.ts";

export interface HeldPeersOptions {
  readonly client: ListWatch;
  readonly clock: Clock;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** Shared by all clusters: equal Peers are one object. */
  readonly read: (raw: RawPeer) => HeldPeer;
  /** Something is other than before; undefined: maybe everything. */
  readonly onChange: (peers: readonly HeldPeer[] | undefined) => void;
  readonly onStatus: (status: ReflectorStatus) => void;
}

/** Labels that Peers carry together, and how many do. */
export interface PeerGroup {
  readonly mesh: string;
  readonly source: string | undefined;
  readonly owner: string | undefined;
  readonly peers: readonly HeldPeer[];
}

export class HeldPeers {
  readonly reflector: Reflector<HeldPeer>;
  /**
   * Answers to our writes that the watch has not brought yet; undefined: deleted. Without them a second look, a moment after the first, would write
   * everything again.
   */
  readonly #written = new Map<string, HeldPeer | undefined>();
  /** Names of Peers that are being written, and of which the watch has said nothing since. */
  readonly #underway = new Set<string>();
  /** Kept up to date with each change: a cluster has thousands of Peers, and every plan asks for them. */
  #groups: Map<string, Group> | undefined;

  constructor({ client, clock, random, read, onChange, onStatus }: HeldPeersOptions) {
    this.reflector = createReflector<HeldPeer>({
      ...{ client, clock, random },
      resource: PEERS,
      watchList: true,
      project: read,
      nameOf: (peer) => peer.name,
      onChange: (change) => {
        const after = change.kind === "removed" ? undefined : change.object;
        const before = change.kind === "added" ? undefined : change.previous;
        const wasWritten = this.#written.has(change.name);
        const known = wasWritten ? this.#written.get(change.name) : before;
        this.#written.delete(change.name);
        this.#underway.delete(change.name);
        this.#regroup(known, after);
        // One that we removed, or that gave up its key, is told all the same: another pair may wait for that.
        const hasKey = before === undefined || before.publicKey === after?.publicKey;
        const isEcho = wasWritten && after !== undefined && known?.text === after.text && hasKey;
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

  get(name: string): HeldPeer | undefined {
    return this.#written.has(name) ? this.#written.get(name) : this.reflector.items().get(name);
  }

  *all(): Iterable<HeldPeer> {
    for (const [name, peer] of this.reflector.items()) if (!this.#written.has(name)) yield peer;
    for (const peer of this.#written.values()) if (peer !== undefined) yield peer;
  }

  /** All that carry the label of a mesh, by labels. */
  groups(): Iterable<PeerGroup> {
    return this.#grouped().values();
  }

  /** What `pairChanges` looks at, see `PairInput.held`. */
  *of(mesh: string, source: string, wanted: ReadonlyMap<string, WantedPeer>): Iterable<HeldPeer> {
    const isLabelled = (peer: Pick<HeldPeer, "mesh" | "source">) =>
      peer.mesh === mesh && peer.source === source;
    for (const group of this.groups()) if (isLabelled(group)) yield* group.peers;
    const missing = new Set<HeldPeer["publicKey"]>();
    for (const { name, publicKey } of wanted.values()) {
      const peer = this.get(name);
      if (peer !== undefined && !isLabelled(peer)) yield peer;
      else if (peer?.publicKey !== publicKey) missing.add(publicKey);
    }
    if (missing.size === 0) return;
    for (const peer of this.all()) {
      if (missing.has(peer.publicKey) && !isLabelled(peer) && !wanted.has(peer.name)) yield peer;
    }
  }

  /**
   * Writes one Peer, and remembers the answer until the watch has it, too. What the watch says meanwhile counts more: it may be newer.
   * @param send resolves to the Peer as it stands then; undefined: it is gone
   */
  async write(name: string, send: () => Promise<HeldPeer | undefined>): Promise<void> {
    this.#underway.add(name);
    try {
      const peer = await send();
      if (this.#underway.has(name)) this.#remember(name, peer);
    } finally {
      this.#underway.delete(name);
    }
  }

  #remember(name: string, peer: HeldPeer | undefined): void {
    this.#regroup(this.get(name), peer);
    const known = this.reflector.items().get(name);
    if (known?.text === peer?.text) this.#written.delete(name);
    else this.#written.set(name, peer);
  }

  #grouped(): Map<string, Group> {
    if (this.#groups === undefined) {
      this.#groups = new Map();
      for (const peer of this.all()) this.#regroup(undefined, peer);
    }
    return this.#groups;
  }

  #regroup(before: HeldPeer | undefined, after: HeldPeer | undefined): void {
    const groups = this.#groups;
    if (groups === undefined || before === after) return;
    if (before !== undefined) takeOut(groups, before);
    if (after?.mesh === undefined) return;
    const { mesh, source, owner } = after;
    const group = groups.get(groupKey(after));
    if (group === undefined) groups.set(groupKey(after), { mesh, source, owner, peers: [after] });
    else group.peers.push(after);
  }
}

type Group = PeerGroup & { readonly peers: HeldPeer[] };

function groupKey({ mesh, source, owner }: HeldPeer): string {
  return `${mesh} ${source} ${owner}`;
}

function takeOut(groups: Map<string, Group>, peer: HeldPeer): void {
  const peers = groups.get(groupKey(peer))?.peers ?? [];
  const at = peers.findIndex(({ name }) => name === peer.name);
  if (at >= 0) peers.splice(at, 1);
  if (peers.length === 0) groups.delete(groupKey(peer));
}
