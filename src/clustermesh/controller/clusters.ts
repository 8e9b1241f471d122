/** The clusters that the meshes name, each with its own connection. */
import { hostPrefix } from "../../ip/index.ts";
import { type ClusterConfig, type KubeClient, sameValue } from "../../kube/index.ts";
import { type ClusterMeshObject, DEFAULT_TOPOLOGY_LABEL } from "../api/mesh-object.ts";
import type { ClusterId, ClusterView, HeldPeer } from "../plan/index.ts";
import { ledgerOf } from "./ledger.ts";
import { MemberCluster } from "./member-cluster.ts";
import type { Surroundings } from "./surroundings.ts";

export interface ClustersOptions {
  /** Of the cluster in which the controller runs. */
  readonly local: ClusterConfig;
  readonly hub: KubeClient;
  readonly surroundings: Surroundings;
  readonly onChange: () => void;
  readonly onPeers: (cluster: MemberCluster, peers: readonly HeldPeer[] | undefined) => void;
}

export class Clusters {
  readonly #options: ClustersOptions;
  readonly #members = new Map<ClusterId, MemberCluster>();
  #servers: ReadonlyMap<string, readonly ClusterId[]> = new Map();
  #standing: readonly unknown[] = [];

  constructor(options: ClustersOptions) {
    this.#options = options;
  }

  get members(): ReadonlyMap<ClusterId, MemberCluster> {
    return this.#members;
  }

  /** See `ClusterView`. The same object while it says the same. */
  get servers(): ClusterView["servers"] {
    const found = new Map<string, ClusterId[]>();
    for (const [id, { server }] of this.#members) {
      for (const { text } of server.map(hostPrefix)) found.set(text, [...(found.get(text) ?? []), id]);
    }
    if (!sameValue([...found], [...this.#servers])) this.#servers = found;
    return this.#servers;
  }

  /** Which clusters there are, how each is reached, and when it was listed. The same object while all of that is the same. */
  get standing(): object {
    const found = [...this.#members.values()].flatMap((member) => [member, member.client, member.listedAt]);
    const isSame =
      found.length === this.#standing.length && found.every((part, i) => part === this.#standing[i]);
    if (!isSame) this.#standing = found;
    return this.#standing;
  }

  /** Connects to what these meshes need, and lets go of the rest. */
  follow(meshes: readonly ClusterMeshObject[]): void {
    const needed = labelsById(meshes);
    const staying = meshes.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    const joined = new Set(staying.flatMap((mesh) => [...ledgerOf(mesh).entries.keys()]));
    for (const [id, member] of this.#members) {
      if (needed.has(id)) continue;
      this.#members.delete(id);
      void member.close();
    }
    for (const [id, labels] of needed) {
      const member = this.#members.get(id) ?? this.#open(id, labels);
      this.#members.set(id, member);
      member.keepLabels(labels);
      member.desert(!joined.has(id));
    }
  }

  async close(): Promise<void> {
    const members = [...this.#members.values()];
    this.#members.clear();
    await Promise.all(members.map((member) => member.close()));
  }

  #open(id: ClusterId, labels: ReadonlySet<string>): MemberCluster {
    const { local, hub, surroundings, onChange, onPeers } = this.#options;
    const [namespace = "", name = "", key = ""] = id.split("/");
    const access = id === "local" ? local : { hub, secret: { namespace, name, key } };
    const member: MemberCluster = new MemberCluster({
      ...{ id, access, labels, surroundings, onChange },
      onPeers: (peers) => onPeers(member, peers),
    });
    return member;
  }
}

/** All clusters that have to be reached, with the labels of nodes that name locations there. */
function labelsById(meshes: readonly ClusterMeshObject[]): ReadonlyMap<ClusterId, ReadonlySet<string>> {
  const needed = new Map<ClusterId, Set<string>>();
  for (const mesh of meshes) {
    const { holders, entries } = ledgerOf(mesh);
    for (const id of holders) {
      if (!needed.has(id)) needed.set(id, new Set());
    }
    for (const [id, { topologyLabel }] of entries) {
      needed.get(id)?.add(topologyLabel ?? DEFAULT_TOPOLOGY_LABEL);
    }
  }
  return needed;
}
