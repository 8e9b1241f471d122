import { hostPrefix } from "../../ip/index.ts";
import { type ClusterConfig, type KubeClient, sameValue } from "../../kube/index.ts";
import { type ClusterMeshObject, DEFAULT_TOPOLOGY_LABEL } from "../api/types.ts";
import type { ClusterId, ClusterView } from "../plan/index.ts";
import { KubernetesCluster, type KubernetesClusterOptions } from "../sources/kubernetes/cluster.ts";
import { inventoryOf, isDeleting } from "../sync/inventory.ts";
import type { Owners } from "../sync/ownership.ts";

export interface ClustersOptions extends Omit<KubernetesClusterOptions, "id" | "access" | "topologyLabels"> {
  /** The configuration of the cluster in which the controller runs. */
  readonly local: ClusterConfig;
  readonly hub: KubeClient;
}

/** Keeps a connection to every cluster that a mesh needs, and builds the planner's view of each. */
export class Clusters {
  readonly #options: ClustersOptions;
  readonly #members = new Map<ClusterId, KubernetesCluster>();
  #views: ReadonlyMap<ClusterId, ClusterView> = new Map();

  constructor(options: ClustersOptions) {
    this.#options = options;
  }

  get members(): ReadonlyMap<ClusterId, KubernetesCluster> {
    return this.#members;
  }

  /** Connects to the clusters in the inventories of these meshes, and disconnects from all others. */
  update(meshes: readonly ClusterMeshObject[]): void {
    const needed = topologyLabelsByCluster(meshes);
    const active = meshes.filter((mesh) => !isDeleting(mesh));
    const joined = new Set(active.flatMap((mesh) => [...inventoryOf(mesh).entries.keys()]));
    for (const [id, member] of this.#members) {
      if (needed.has(id)) continue;
      this.#members.delete(id);
      void member.close();
    }
    for (const [id, labels] of needed) {
      const member = this.#members.get(id) ?? this.#open(id, labels);
      this.#members.set(id, member);
      member.setTopologyLabels(labels);
      member.setLeaving(!joined.has(id));
    }
  }

  /**
   * Returns the views of the clusters that have been read completely. An unchanged view is the same object as
   * in the previous call, which lets the planner reuse its results.
   */
  refreshViews(owners: Owners): ReadonlyMap<ClusterId, ClusterView> {
    const views = new Map<ClusterId, ClusterView>();
    for (const [id, { source, sink }] of this.#members) {
      const snapshot = source?.snapshot();
      const keys = snapshot && sink?.foreignKeys(owners);
      if (snapshot === undefined || keys === undefined) continue;
      const previous = this.#views.get(id);
      const view = { ...snapshot, ...keys, servers: id === "local" ? this.#apiServers(previous) : undefined };
      views.set(id, previous !== undefined && isShallowEqual(view, previous) ? previous : view);
    }
    this.#views = views;
    return views;
  }

  /** Whether a node's check-ins have stopped or resumed since the views were built. */
  hasLivenessChanged(): boolean {
    return [...this.#views].some(
      ([id, { stale }]) => this.#members.get(id)?.source?.snapshot()?.stale !== stale,
    );
  }

  async close(): Promise<void> {
    const members = [...this.#members.values()];
    this.#members.clear();
    await Promise.all(members.map((member) => member.close()));
  }

  #open(id: ClusterId, topologyLabels: ReadonlySet<string>): KubernetesCluster {
    const { local, hub, ...shared } = this.#options;
    const [namespace = "", name = "", key = ""] = id.split("/");
    const access = id === "local" ? local : { hub, secret: { namespace, name, key } };
    return new KubernetesCluster({ ...shared, id, access, topologyLabels });
  }

  /** The clusters by the host prefixes of their API servers. */
  #apiServers(previous: ClusterView | undefined): ClusterView["servers"] {
    const servers = new Map<string, ClusterId[]>();
    for (const [id, { source }] of this.#members) {
      for (const { text } of source?.apiServer.map(hostPrefix) ?? []) {
        servers.set(text, [...(servers.get(text) ?? []), id]);
      }
    }
    return previous?.servers && sameValue([...servers], [...previous.servers]) ? previous.servers : servers;
  }
}

function isShallowEqual(a: ClusterView, b: ClusterView): boolean {
  return (Object.keys(a) as (keyof ClusterView)[]).every((key) => a[key] === b[key]);
}

function topologyLabelsByCluster(
  meshes: readonly ClusterMeshObject[],
): ReadonlyMap<ClusterId, ReadonlySet<string>> {
  const labels = new Map<ClusterId, Set<string>>();
  for (const mesh of meshes) {
    const { clusters, entries } = inventoryOf(mesh);
    for (const id of clusters) {
      if (!labels.has(id)) labels.set(id, new Set());
    }
    for (const [id, { topologyLabel }] of entries) {
      labels.get(id)?.add(topologyLabel ?? DEFAULT_TOPOLOGY_LABEL);
    }
  }
  return labels;
}
