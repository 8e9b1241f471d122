/** All ClusterMesh objects: each is kept by itself, and told what is known of it. */
import type { KubeClient } from "../../kube/index.ts";
import type { ClusterMeshObject, ClusterMeshStatus } from "../api/mesh-object.ts";
import { type ClusterId, type ClustersPlan, confirmedNames, type MeshPlan, meshIdOf } from "../plan/index.ts";
import { meshEvents, meshStatus } from "../status/index.ts";
import type { Clusters } from "./clusters.ts";
import type { Remains } from "./departures.ts";
import { type EventWriter, leftBehindEvent } from "./events.ts";
import { idOfEntry } from "./ledger.ts";
import { MeshKeeper } from "./mesh-keeper.ts";
import { standsIn } from "./orders.ts";
import type { Owners } from "./owners.ts";
import type { Pairs } from "./pairs.ts";
import type { Surroundings } from "./surroundings.ts";

export interface MeshesOptions {
  readonly hub: KubeClient;
  readonly surroundings: Surroundings;
  readonly mayWrite: () => boolean;
  readonly events: EventWriter;
  readonly clusters: Clusters;
  readonly pairs: Pairs;
  readonly owners: () => Owners;
  readonly plan: () => ClustersPlan;
}

export class Meshes {
  readonly #options: MeshesOptions;
  readonly #keepers = new Map<string, MeshKeeper>();

  constructor(options: MeshesOptions) {
    this.#options = options;
  }

  /** These objects are there now, and no others. */
  follow(meshes: readonly ClusterMeshObject[]): void {
    const there = new Map(meshes.map((mesh) => [mesh.metadata.uid ?? "", mesh]));
    for (const [uid, keeper] of this.#keepers) {
      if (there.has(uid)) continue;
      this.#keepers.delete(uid);
      void keeper.close();
    }
    for (const [uid, mesh] of there) {
      const keeper = this.#keepers.get(uid);
      if (keeper === undefined) this.#keepers.set(uid, this.#keep(mesh));
      else keeper.see(mesh);
    }
  }

  /** This object has another status. */
  see(mesh: ClusterMeshObject): void {
    this.#keepers.get(mesh.metadata.uid ?? "")?.see(mesh);
  }

  /** Has each looked after. To be called every second. @param state see `MeshKeeper.look` */
  look(state: number): void {
    for (const keeper of this.#keepers.values()) keeper.look(state);
  }

  async close(): Promise<void> {
    const keepers = [...this.#keepers.values()];
    this.#keepers.clear();
    await Promise.all(keepers.map((keeper) => keeper.close()));
  }

  #keep(mesh: ClusterMeshObject): MeshKeeper {
    const { hub, surroundings, mayWrite, events } = this.#options;
    const keeper = new MeshKeeper(mesh, {
      ...{ client: hub, surroundings, mayWrite },
      remainsIn: (newest, id) => this.#remainsIn(newest, id),
      confirmedBefore: (newest) => this.#confirmedBefore(newest),
      statusOf: (newest) => this.#statusOf(newest),
      onStatus: (before, status) => events.write(meshEvents(before, status)),
      onLeftBehind: (newest, id, remains) => {
        const { namespace, name } = newest.metadata;
        surroundings.log.warn("left Peers behind in a cluster", { namespace, name, cluster: id, ...remains });
        events.write([leftBehindEvent(newest, id, remains)]);
      },
    });
    // A new mesh gets its Peers once it is registered: not after the next look, but now.
    keeper.look(0);
    return keeper;
  }

  #remainsIn(mesh: ClusterMeshObject, id: ClusterId): Remains | undefined {
    const { clusters, owners } = this.#options;
    const cluster = clusters.members.get(id);
    const reason = cluster?.sight.error?.message;
    if (cluster?.peers === undefined) return { peers: undefined, reason };
    const isLeaving = mesh.metadata.deletionTimestamp !== undefined;
    const isMember = isLeaving ? false : standsIn(cluster, mesh, clusters.members);
    if (isMember === true) return { peers: 0 };
    const groups = [...cluster.peers.groups()].filter(
      (group) => owners().ownerOf(group, id) === mesh.metadata.uid,
    );
    const peers = groups.reduce((sum, group) => sum + group.peers.length, 0);
    return isMember === undefined && peers > 0 ? undefined : { peers, reason };
  }

  /**
   * Who was never listed is waited for; a name that no entry has must not wait for one that comes to have it, and one with another's kubeconfig not for the
   * moment at which that is corrected.
   */
  #confirmedBefore(mesh: ClusterMeshObject): string[] {
    const { pairs, plan } = this.#options;
    const planned = plan().meshes.get(meshIdOf(mesh));
    return confirmedNames(mesh).filter((source) => {
      if (mesh.spec?.clusters.every(({ name }) => name !== source)) return true;
      const member = planned?.members.find(({ name }) => name === source);
      if (planned === undefined || member?.exported === undefined) return false;
      if (member.deserted !== undefined) return true;
      const idOf = idsOf(planned);
      return [...member.targets.keys()].every((target) => {
        const pair = pairs.get(mesh.metadata.uid ?? "", source, idOf.get(target) ?? "");
        return pair === undefined || pair.hasConfirmed;
      });
    });
  }

  #statusOf(mesh: ClusterMeshObject): ClusterMeshStatus | undefined {
    const { clusters, pairs, plan, surroundings } = this.#options;
    const isLeaving = mesh.metadata.deletionTimestamp !== undefined;
    const planned = isLeaving ? NOTHING_PLANNED : plan().meshes.get(meshIdOf(mesh));
    if (planned === undefined) return undefined;
    const idOf = idsOf(planned);
    // Asked for with each pair. By the entries: a mesh that is blocked or leaves has no plan, and its clusters are watched all the same.
    const entries = mesh.spec?.clusters ?? [];
    const sights = new Map(
      entries.map((entry) => [entry.name, clusters.members.get(idOfEntry(mesh, entry))?.sight]),
    );
    return meshStatus({
      mesh,
      plan: planned,
      sightOf: (member) => sights.get(member),
      workOf: (source, target) => pairs.get(mesh.metadata.uid ?? "", source, idOf.get(target) ?? "")?.work,
      now: Math.floor(surroundings.clock.now() / 1000),
    });
  }
}

const NOTHING_PLANNED: MeshPlan = { members: [] };

function idsOf({ members }: MeshPlan): ReadonlyMap<string, ClusterId> {
  return new Map(members.map(({ name, cluster }) => [name, cluster]));
}
