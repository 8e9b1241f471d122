/** An in-memory cluster for the agent under test, and builders for its objects. */
import { type Prefix, parsePrefix } from "../../ip/index.ts";
import type { Change } from "../../kube/index.ts";
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  agentAnnotation,
  type NodeObject,
  type PeerObject,
} from "../../mesh/index.ts";
import { type PublicKey, publicKeyFromBytes } from "../../wireguard/index.ts";
import type { ObjectCache } from "../dependencies.ts";

/** How long a write takes to come back through the watch. */
const WATCH_LATENCY_MS = 5;

const CHECK_IN_SECONDS = 30;

export interface FakeNodeOptions {
  readonly name: string;
  readonly location: string;
  readonly podCIDR?: string | undefined;
  /** Omit it for a node whose agent has never run. */
  readonly key?: PublicKey | undefined;
  readonly endpoint?: string | undefined;
  readonly internalIP?: string | undefined;
  readonly keepalive?: number | undefined;
  /** Further annotations, by short name. */
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}

/** With a key, the Node looks as if its Kilomesh agent had just checked in. */
export function nodeOf(options: FakeNodeOptions): NodeObject {
  const now = Math.floor(Date.now() / 1000);
  const announced: Record<string, string | undefined> =
    options.key === undefined
      ? {}
      : {
          [ANNOTATIONS.key]: options.key,
          [ANNOTATIONS.endpoint]: options.endpoint ?? "",
          [ANNOTATIONS.internalIP]: options.internalIP ?? "",
          [ANNOTATIONS.lastSeen]: String(now),
          [AGENT_ANNOTATION]: agentAnnotation("other", now),
        };
  if (options.keepalive !== undefined) announced[ANNOTATIONS.persistentKeepalive] = String(options.keepalive);
  for (const [name, text] of Object.entries(options.annotations ?? {}))
    announced[`kilo.squat.ai/${name}`] = text;
  const annotations = Object.fromEntries(
    Object.entries(announced).filter((entry): entry is [string, string] => entry[1] !== undefined),
  );
  return {
    metadata: {
      name: options.name,
      labels: { "topology.kubernetes.io/region": options.location },
      annotations,
    },
    spec: { podCIDR: options.podCIDR },
  };
}

export function peerOf(name: string, spec: PeerObject["spec"]): PeerObject {
  return { metadata: { name }, spec };
}

/** A distinct public key for each number. */
export function keyOf(number: number): PublicKey {
  const bytes = new Uint8Array(32).fill(7);
  bytes[0] = number & 0xff;
  bytes[1] = number >> 8;
  return required(publicKeyFromBytes(bytes));
}

export function prefixOf(text: string): Prefix {
  return required(parsePrefix(text));
}

export class FakeCluster {
  /** The agent's caches. */
  readonly nodes = new Map<string, NodeObject>();
  readonly peers = new Map<string, PeerObject>();
  /** Whether the initial lists are complete. */
  synced = true;
  /** `down` fails both watches and writes. `writes-down` applies to the other agents too. */
  connection: "up" | "down" | "watch-down" | "writes-down" = "up";
  /** Whether the agents of other nodes check in. */
  othersLive = true;
  /** Whether the watch is renewed every 20 s, as with `--check-ins=false`. */
  renewsWatch = false;
  /** Names of nodes that have stopped checking in. */
  readonly silent = new Set<string>();
  /** How far, in seconds, the clocks of other nodes are ahead of this host's. */
  othersAhead = 0;
  /** Every patch that was accepted. */
  readonly writes: Readonly<Record<string, string>>[] = [];
  /** Patch requests, including failed ones. */
  attempts = 0;
  /** Watch event handlers. */
  onNode: (change: Change<NodeObject>) => void = () => {};
  onPeer: (what: string) => void = () => {};
  readonly #hostname: string;
  readonly #server = { nodes: new Map<string, NodeObject>(), peers: new Map<string, PeerObject>() };
  #lastCheckInAt: number;
  #lastContact: number;

  constructor(hostname: string, nodes: readonly NodeObject[], peers: readonly PeerObject[]) {
    this.#hostname = hostname;
    for (const node of nodes) this.#server.nodes.set(node.metadata.name, node);
    for (const peer of peers) this.#server.peers.set(peer.metadata.name, peer);
    this.#lastCheckInAt = Date.now();
    this.#lastContact = Date.now();
    this.list();
  }

  /** Wraps a cache as the agent's dependency. */
  source<T extends NodeObject | PeerObject>(items: ReadonlyMap<string, T>): ObjectCache<T> {
    const cluster = this;
    return {
      items: () => items,
      get synced() {
        return cluster.synced;
      },
      get lastContactAt() {
        return cluster.#lastContact;
      },
      get lastError() {
        return cluster.connection === "up" ? undefined : new Error("cannot list: connection refused");
      },
    };
  }

  async patchLocalNode(annotations: Readonly<Record<string, string>>): Promise<void> {
    this.attempts += 1;
    if (!this.#isWritable) throw new Error("cannot patch the node: connection refused");
    this.writes.push(annotations);
    setTimeout(() => this.annotate(this.#hostname, annotations), WATCH_LATENCY_MS);
  }

  setNode(node: NodeObject): void {
    const { name } = node.metadata;
    const previous = this.nodes.get(name);
    this.#server.nodes.set(name, node);
    const change =
      previous === undefined
        ? ({ kind: "added", name, object: node } as const)
        : ({ kind: "changed", name, object: node, previous } as const);
    if (this.#deliver()) this.onNode(change);
  }

  removeNode(name: string): void {
    const previous = this.nodes.get(name);
    this.#server.nodes.delete(name);
    if (previous !== undefined && this.#deliver()) this.onNode({ kind: "removed", name, previous });
  }

  setPeer(peer: PeerObject): void {
    this.#server.peers.set(peer.metadata.name, peer);
    if (this.#deliver()) this.onPeer(`peer ${peer.metadata.name}`);
  }

  removePeer(name: string): void {
    this.#server.peers.delete(name);
    if (this.#deliver()) this.onPeer(`peer ${name}`);
  }

  /** Annotations by full name; undefined removes one. */
  annotate(name: string, annotations: Readonly<Record<string, string | undefined>>): void {
    const node = this.#server.nodes.get(name);
    if (node === undefined) return;
    const merged = Object.entries({ ...node.metadata.annotations, ...annotations });
    const present = merged.filter((entry): entry is [string, string] => entry[1] !== undefined);
    this.setNode({ ...node, metadata: { ...node.metadata, annotations: Object.fromEntries(present) } });
  }

  /** The annotation on the server, by short name. */
  annotationOf(name: string, short: string): string | undefined {
    return this.#server.nodes.get(name)?.metadata.annotations?.[`kilo.squat.ai/${short}`];
  }

  /** Relists: copies the server's state to the caches. */
  list(): void {
    this.#lastContact = Date.now();
    copy(this.#server.nodes, this.nodes);
    copy(this.#server.peers, this.peers);
  }

  /** Lets the other nodes check in if they are due and the server accepts writes. */
  tick(): void {
    if (this.renewsWatch && Date.now() - this.#lastContact >= 20_000) this.#deliver();
    if (Date.now() - this.#lastCheckInAt < CHECK_IN_SECONDS * 1000) return;
    if (!this.#isWritable) return;
    this.#lastCheckInAt = Date.now();
    if (this.othersLive) this.checkInOthers();
  }

  /** All other nodes that have a key check in now. */
  checkInOthers(): void {
    const now = Math.floor(Date.now() / 1000) + this.othersAhead;
    for (const { metadata } of [...this.#server.nodes.values()]) {
      const hasKey = metadata.annotations?.[ANNOTATIONS.key] !== undefined;
      if (metadata.name === this.#hostname || this.silent.has(metadata.name) || !hasKey) continue;
      const [version = "other"] = metadata.annotations?.[AGENT_ANNOTATION]?.split(" ") ?? [];
      this.annotate(metadata.name, {
        [ANNOTATIONS.lastSeen]: String(now),
        [AGENT_ANNOTATION]: agentAnnotation(version, now),
      });
    }
  }

  get #isWritable(): boolean {
    return this.connection === "up" || this.connection === "watch-down";
  }

  /** Updates the caches if the watch is connected, and returns whether it is. */
  #deliver(): boolean {
    if (this.connection !== "up" && this.connection !== "writes-down") return false;
    this.list();
    return true;
  }
}

function copy<T>(from: ReadonlyMap<string, T>, to: Map<string, T>): void {
  to.clear();
  for (const [name, item] of from) to.set(name, item);
}

function required<Value>(value: Value | undefined): Value {
  if (value === undefined) throw new TypeError("invalid fixture");
  return value;
}
