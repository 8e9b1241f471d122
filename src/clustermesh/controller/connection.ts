/** One API server of one cluster: a client, and what is known of its nodes and Peers. */
import { type AcceptanceWatch, projectNode, watchAcceptance } from "../../api/index.ts";
import {
  type ClusterConfig,
  createReflector,
  type KubeClient,
  NODES,
  type RawObject,
  type Reflector,
  type ReflectorStatus,
} from "../../kube/index.ts";
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  agentAnnotation,
  hasOurAgent,
  lastSeenOf,
  type NodeObject,
} from "../../mesh/index.ts";
import { cutToSize, type HeldPeer } from "../plan/index.ts";
import { CheckIns } from "./check-ins.ts";
import { HeldPeers } from "./held-peers.ts";
import { LiveConfig } from "./live-config.ts";
import type { Surroundings } from "./surroundings.ts";

export interface ConnectionEvents {
  /** What the plan is made of may be other than before. */
  readonly onNodes: () => void;
  /** The cluster accepts something else than before. */
  readonly onAcceptance: () => void;
  /** See `HeldPeersOptions`. */
  readonly onPeers: (peers: readonly HeldPeer[] | undefined) => void;
  readonly onStatus: (resource: "nodes" | "peers", status: ReflectorStatus) => void;
}

/** Lives as long as its server's address; credentials come and go. */
export class Connection {
  readonly client: KubeClient;
  readonly nodes: Reflector<NodeObject>;
  readonly peers: HeldPeers;
  readonly checkIns: CheckIns;
  readonly acceptance: AcceptanceWatch;
  readonly #config: LiveConfig;
  #labels: ReadonlySet<string>;
  /** Of the list in which nodes lack a label that somebody asks for since. */
  #incompleteAt: number | undefined;
  /** Starts and stops, one after the other. */
  #turns: Promise<void> = Promise.resolve();

  constructor(
    config: ClusterConfig,
    labels: ReadonlySet<string>,
    { clock, random, connect, readPeer, log, acceptNamespace }: Surroundings,
    { onNodes, onAcceptance, onPeers, onStatus }: ConnectionEvents,
  ) {
    this.#config = new LiveConfig(config);
    this.#labels = labels;
    this.client = connect(this.#config);
    this.checkIns = new CheckIns(clock);
    this.nodes = createReflector<NodeObject>({
      ...{ client: this.client, clock, random },
      resource: NODES,
      watchList: true,
      project: (raw) => this.#projectNode(raw),
      onChange: (change) => {
        if (change.kind === "removed") this.checkIns.forget(change.name);
        if (this.nodes.synced) onNodes();
      },
      onSynced: onNodes,
      onStatus: (status) => onStatus("nodes", status),
    });
    this.peers = new HeldPeers({
      ...{ client: this.client, clock, random },
      read: readPeer,
      onChange: onPeers,
      onStatus: (status) => onStatus("peers", status),
    });
    this.acceptance = watchAcceptance({
      client: this.client,
      namespace: acceptNamespace,
      log: log.component(config.source),
      onChange: onAcceptance,
    });
    this.#start();
  }

  get server(): string {
    return this.#config.server;
  }

  get serverName(): string | undefined {
    return this.#config.serverName;
  }

  /** Whether a configuration leads to the same server. One address may lead to several, by the name that is asked for in TLS. */
  isAt({ server, serverName }: Pick<ClusterConfig, "server" | "serverName">): boolean {
    return server === this.server && serverName === this.serverName;
  }

  /**
   * The next request has these credentials. Undefined: there are none, and nothing is asked any more; what is known stays. Gives whether they are others than
   * before.
   */
  renew(config: ClusterConfig | undefined): boolean {
    if (!this.#config.renew(config)) return false;
    // Whoever waits after a refusal need not wait any longer, and who is served goes on undisturbed.
    if (config === undefined || !this.nodes.live || !this.peers.reflector.live) this.#stop();
    if (config !== undefined) this.#start();
    return true;
  }

  /** Whether the server has this very node. @throws KubeError */
  async hasNode({ metadata: { name, uid } }: NodeObject): Promise<boolean> {
    const { items } = await this.client.listPage(NODES, { fieldSelector: `metadata.name=${name}` });
    return items.some(({ metadata }) => metadata.uid === uid);
  }

  /** Labels of nodes that name locations. */
  keepLabels(labels: ReadonlySet<string>): void {
    const isMore = [...labels].some((label) => !this.#labels.has(label));
    this.#labels = labels;
    if (!isMore) return;
    this.#incompleteAt = this.nodes.listedAt;
    this.nodes.relist();
  }

  /** Whether the nodes have all labels that are asked for: without them, all would be in one location. */
  get hasLabels(): boolean {
    return this.#incompleteAt === undefined || this.#incompleteAt !== this.nodes.listedAt;
  }

  async close(): Promise<void> {
    // What is being written is sent again when its connection goes, and a newer credential may lead to another cluster.
    this.#config.renew(undefined);
    this.#stop();
    await this.#turns;
    this.client.close();
  }

  #start(): void {
    this.#turns = this.#turns.then(() => {
      this.nodes.start();
      this.peers.reflector.start();
      this.acceptance.start();
    });
  }

  #stop(): void {
    this.#turns = this.#turns.then(async () => {
      await Promise.all([this.nodes.stop(), this.peers.reflector.stop(), this.acceptance.stop()]);
    });
  }

  #projectNode(raw: RawObject): NodeObject {
    const node = cutToSize(projectAny(raw));
    this.checkIns.heard(raw.metadata.name, lastSeenOf(node));
    const labels = Object.entries(raw.metadata.labels ?? {}).filter(([name]) => this.#labels.has(name));
    return {
      ...node,
      metadata: { ...node.metadata, labels: Object.fromEntries(labels), annotations: withoutTimes(node) },
    };
  }
}

/** Labels are chosen here: a cluster may have another topology label in each mesh. */
const projectAny = projectNode("");

/**
 * A check-in every 30 s on each node says nothing new to the plan but that there was one, and whose agent it was: both stay, at a time that never
 * changes.
 */
function withoutTimes(node: NodeObject): Record<string, string> {
  const {
    [ANNOTATIONS.lastSeen]: lastSeen,
    [AGENT_ANNOTATION]: agent,
    ...rest
  } = node.metadata.annotations ?? {};
  if (lastSeen === undefined) return rest;
  const version = agent?.split(" ")[0] ?? "";
  const ours = hasOurAgent(node) ? { [AGENT_ANNOTATION]: agentAnnotation(version, SOME_TIME) } : {};
  return { ...rest, ...ours, [ANNOTATIONS.lastSeen]: String(SOME_TIME) };
}

/** Not 0, which means never. */
const SOME_TIME = 1;
