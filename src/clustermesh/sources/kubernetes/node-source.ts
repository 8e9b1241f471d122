import { type AcceptanceWatch, projectNode, watchAcceptance } from "../../../api/index.ts";
import { ClusterLivenessTracker } from "../../../health/index.ts";
import type { Address } from "../../../ip/index.ts";
import {
  createReflector,
  type KubeClient,
  NODES,
  type RawObject,
  type Reflector,
  type ReflectorStatus,
} from "../../../kube/index.ts";
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  agentAnnotation,
  announcedVersion,
  lastSeenOf,
  type NodeObject,
  withoutVouched,
} from "../../../mesh/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import { truncateNode } from "../../plan/index.ts";
import type { ClusterSource, SourceSnapshot } from "../source.ts";
import type { ClusterDependencies } from "./dependencies.ts";
import type { ServerAddress } from "./server-address.ts";

/** Replaces the time of every check-in. It must not be 0, which means that the node never checked in. */
const PLACEHOLDER_TIME = 1;

/** Keeps no topology label. `NodeSource` adds them, because each mesh can use a different one. */
const projectWithoutTopology = projectNode("");

export interface NodeSourceOptions {
  readonly client: KubeClient;
  readonly address: ServerAddress;
  /** The node labels that name locations. */
  readonly topologyLabels: ReadonlySet<string>;
  readonly dependencies: Pick<ClusterDependencies, "clock" | "random" | "log" | "acceptNamespace">;
  /** Called when the snapshot may have changed, except when a node's check-ins stop or resume. */
  readonly onChange: () => void;
  readonly onStatus: (status: ReflectorStatus) => void;
}

/** Watches a cluster's Nodes, and the ConfigMap that lists the networks it accepts. */
export class NodeSource implements ClusterSource {
  readonly reflector: Reflector<NodeObject>;
  readonly acceptance: AcceptanceWatch;
  readonly #address: ServerAddress;
  readonly #clock: Clock;
  readonly #liveness = new ClusterLivenessTracker();
  #topologyLabels: ReadonlySet<string>;
  /** `listedAt` of a list that was projected without a label that is now needed. */
  #incompleteListAt: number | undefined;
  #nodes: readonly NodeObject[] | undefined;
  #exclusion:
    | { nodes: readonly NodeObject[]; late: ReadonlySet<string>; stale: ReadonlySet<string> }
    | undefined;

  constructor({ client, address, topologyLabels, dependencies, onChange, onStatus }: NodeSourceOptions) {
    const { clock, random, log, acceptNamespace } = dependencies;
    this.#address = address;
    this.#topologyLabels = topologyLabels;
    this.#clock = clock;
    const onNodesChanged = () => {
      this.#nodes = undefined;
      onChange();
    };
    this.reflector = createReflector<NodeObject>({
      client,
      clock,
      random,
      resource: NODES,
      watchList: true,
      project: (raw) => this.#project(raw),
      onChange: (change) => {
        if (change.kind === "removed") this.#liveness.forget(change.name);
        if (this.reflector.synced) onNodesChanged();
      },
      onSynced: onNodesChanged,
      onStatus,
    });
    this.acceptance = watchAcceptance({ client, namespace: acceptNamespace, log, onChange });
  }

  get nodes(): readonly NodeObject[] | undefined {
    if (!this.reflector.synced) return undefined;
    this.#nodes ??= [...this.reflector.items().values()];
    return this.#nodes;
  }

  get isLive(): boolean {
    return this.reflector.live;
  }

  get listedAt(): number {
    return this.reflector.listedAt ?? 0;
  }

  get apiServer(): readonly Address[] {
    return this.#address.current;
  }

  snapshot(): SourceSnapshot | undefined {
    const { nodes, apiServer, acceptance } = this;
    // Without their topology label, all nodes would appear to be in one location.
    const lacksLabels = this.#incompleteListAt === this.listedAt;
    if (nodes === undefined || !acceptance.known || lacksLabels) return undefined;
    const stale = this.#excluded(nodes);
    return { nodes, stale, apiServer, accepts: acceptance.current };
  }

  relist(): void {
    this.reflector.relist();
  }

  setTopologyLabels(labels: ReadonlySet<string>): void {
    const hasNewLabel = [...labels].some((label) => !this.#topologyLabels.has(label));
    this.#topologyLabels = labels;
    if (!hasNewLabel) return;
    this.#incompleteListAt = this.reflector.listedAt;
    this.relist();
  }

  /** The stale nodes that nobody vouches for. Callers compare the result by identity. */
  #excluded(nodes: readonly NodeObject[]): ReadonlySet<string> {
    const late = this.#liveness.staleNodes(this.#clock.elapsed());
    if (this.#exclusion?.nodes !== nodes || this.#exclusion.late !== late)
      this.#exclusion = { nodes, late, stale: withoutVouched(late, nodes) };
    return this.#exclusion.stale;
  }

  #project(raw: RawObject): NodeObject {
    const { kubeletTag, ...whole } = projectWithoutTopology(raw);
    const node = truncateNode(whole);
    const checkIn = { name: raw.metadata.name, lastSeen: lastSeenOf({ ...node, kubeletTag }) };
    this.#liveness.record(checkIn, this.#clock.elapsed(), this.#clock.now());
    const labels = Object.entries(raw.metadata.labels ?? {}).filter(([name]) =>
      this.#topologyLabels.has(name),
    );
    const annotations = withoutCheckInTimes(node);
    return { ...node, metadata: { ...node.metadata, labels: Object.fromEntries(labels), annotations } };
  }
}

/**
 * Every node checks in every 30 s, which must not trigger planning. The planner only needs to know that there
 * was a check-in and which agent wrote it.
 */
function withoutCheckInTimes(node: NodeObject): Record<string, string> {
  const {
    [ANNOTATIONS.lastSeen]: lastSeen,
    [AGENT_ANNOTATION]: _agent,
    ...rest
  } = node.metadata.annotations ?? {};
  if (lastSeen === undefined) return rest;
  const version = announcedVersion(node);
  const ours =
    version !== undefined ? { [AGENT_ANNOTATION]: agentAnnotation(version, PLACEHOLDER_TIME) } : {};
  return { ...rest, ...ours, [ANNOTATIONS.lastSeen]: String(PLACEHOLDER_TIME) };
}
