/** What a hub would do, from objects alone: planned and compared as the controller does it, without a cluster. */
import { type Acceptance, FRESH_SECONDS, lastSeenOf, type NodeObject } from "../../mesh/index.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { type ForeignKeys, foreignKeys } from "../controller/foreign-keys.ts";
import { Holders } from "../controller/holders.ts";
import { Owners } from "../controller/owners.ts";
import {
  type ClusterId,
  type ClusterView,
  clusterIdOf,
  type HeldPeer,
  type MeshPlan,
  meshIdOf,
  NOTHING_AT_ALL,
  namespaceOf,
  type PairChanges,
  type PairPlan,
  type PairWish,
  pairChanges,
  planClusters,
  type RawPeer,
  readHeldPeer,
  strayFinder,
  wishOf,
} from "./index.ts";

/** What a cluster has. */
export interface ClusterObjects {
  readonly nodes: readonly NodeObject[];
  /** That stand there now. */
  readonly peers: readonly RawPeer[];
  readonly accepts?: Acceptance | undefined;
}

export interface MeshPreview {
  readonly mesh: ClusterMeshObject;
  readonly plan: MeshPlan;
  readonly pairs: readonly PairPreview[];
}

/** What one cluster would get of another. */
export interface PairPreview {
  readonly source: string;
  readonly target: string;
  readonly plan: PairPlan;
  readonly changes: PairChanges;
  /** Peers of the target, by name, as they stand. */
  readonly standing: ReadonlyMap<string, HeldPeer>;
}

/**
 * Plans all meshes together, as one hub does.
 * @param known what is known of clusters, by the names of their entries; of others nothing is planned
 */
export function previewMeshes(
  objects: readonly ClusterMeshObject[],
  known: ReadonlyMap<string, ClusterObjects>,
): readonly MeshPreview[] {
  const meshes = objects.map((mesh) => withUid(mesh, known));
  const owners = new Owners(meshes);
  const views = new Map<ClusterId, ClusterView>();
  const held = new Map<ClusterId, ReadonlyMap<string, HeldPeer>>();
  for (const mesh of meshes) {
    for (const entry of mesh.spec?.clusters ?? []) {
      const found = known.get(entry.name);
      const id = clusterIdOf(namespaceOf(mesh.metadata), entry);
      if (found === undefined || views.has(id)) continue;
      const peers = found.peers.map(readHeldPeer);
      held.set(id, new Map(peers.map((peer) => [peer.name, peer])));
      views.set(id, viewOf(found, foreignKeys(peers, owners, id)));
    }
  }
  const clusters = new Map(
    [...held].map(([id, peers]) => [
      id,
      { peers: { all: () => peers.values(), get: (name: string) => peers.get(name) } },
    ]),
  );
  const holders = new Holders({ clusters, meshes, owners });
  const holderOf = (target: ClusterId, prefix: string) => holders.find(target, prefix);
  const planned = planClusters({ meshes, clusters: views, holderOf });
  return meshes.map((mesh) => {
    const plan = planned.meshes.get(meshIdOf(mesh)) ?? { members: [] };
    const strays = plan.blocked === undefined ? straysOf(mesh, plan, held, owners) : [];
    return { mesh, plan, pairs: [...pairsOf(mesh, plan, held, owners), ...strays] };
  });
}

type Held = ReadonlyMap<ClusterId, ReadonlyMap<string, HeldPeer>>;

function pairsOf(mesh: ClusterMeshObject, { members }: MeshPlan, held: Held, owners: Owners): PairPreview[] {
  const idOf = new Map(members.map((member) => [member.name, member.cluster]));
  return members.flatMap((member) =>
    [...member.targets].map(([target, plan]): PairPreview => {
      const id = idOf.get(target) ?? "";
      const standing = held.get(id) ?? new Map<string, HeldPeer>();
      const changes = changesOf(mesh, member.name, wishOf(member, plan), { id, standing, owners });
      return { source: member.name, target, plan, changes, standing };
    }),
  );
}

/** What goes with an entry that is gone, or with the mesh. */
function straysOf(mesh: ClusterMeshObject, plan: MeshPlan, held: Held, owners: Owners): PairPreview[] {
  const isStray = strayFinder(mesh, plan);
  const isLeaving = mesh.metadata.deletionTimestamp !== undefined;
  return (mesh.spec?.clusters ?? []).flatMap((entry) => {
    const { name: target } = entry;
    const id = clusterIdOf(namespaceOf(mesh.metadata), entry);
    const standing = held.get(id);
    const isDeserted = plan.members.some(({ name, deserted }) => name === target && deserted !== undefined);
    if (standing === undefined || isDeserted) return [];
    const ours = [...standing.values()].filter((peer) => owners.ownerOf(peer, id) === mesh.metadata.uid);
    const sources = [...new Set(ours.map(({ source }) => source))];
    const strays = sources.filter((source) => {
      const peers = ours.filter((peer) => peer.source === source);
      return isStray({ source, peers }, isLeaving ? undefined : target);
    });
    return strays.map((source = ""): PairPreview => {
      const changes = changesOf(mesh, source, NOTHING_AT_ALL, { id, standing, owners });
      return { source, target, plan: { peers: NOTHING_AT_ALL.peers, problems: [] }, changes, standing };
    });
  });
}

function changesOf(
  { metadata: { name, uid = "" } }: ClusterMeshObject,
  source: string,
  { peers: wanted, ...wish }: PairWish,
  target: {
    readonly id: ClusterId;
    readonly standing: ReadonlyMap<string, HeldPeer>;
    readonly owners: Owners;
  },
): PairChanges {
  const adopts = target.owners.ownerOf({ mesh: name, source }, target.id) === uid;
  const held = target.standing.values();
  return pairChanges({
    ...{ mesh: { name, uid }, source, adopts, wanted, ...wish, held },
    ...{ now: 0, listedAt: 0 },
  });
}

/**
 * An object out of a file that somebody keeps by hand has no UID. The Peers of its name that stand already tell it, where they have one owner: what
 * was edited is compared with what it made.
 */
function withUid(mesh: ClusterMeshObject, known: ReadonlyMap<string, ClusterObjects>): ClusterMeshObject {
  const { name, uid } = mesh.metadata;
  if (uid !== undefined) return mesh;
  const none = `new ${meshIdOf(mesh)}`;
  const standing = [...known.values()].flatMap(({ peers }) => peers.map(readHeldPeer));
  const owners = new Set(standing.flatMap((peer) => (peer.mesh === name ? (peer.owner ?? []) : [])));
  const [owner = none] = owners.size === 1 ? owners : [];
  return { ...mesh, metadata: { ...mesh.metadata, uid: owner } };
}

function viewOf({ nodes, accepts }: ClusterObjects, keys: ForeignKeys): ClusterView {
  return { nodes, stale: staleOf(nodes), ...keys, apiServer: [], accepts };
}

/** By the newest check-in of the cluster: how old the file is does not matter. */
function staleOf(nodes: readonly NodeObject[]): ReadonlySet<string> {
  const seen = nodes.map((node) => [node.metadata.name, lastSeenOf(node)] as const);
  const newest = seen.reduce((latest, [, at]) => Math.max(latest, at), 0);
  return new Set(seen.flatMap(([name, at]) => (at > 0 && newest - at >= FRESH_SECONDS ? [name] : [])));
}
