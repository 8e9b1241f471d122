/** A dry run of the controller: plans and diffs meshes from objects alone, without contacting a cluster. */
import { PAUSE_ENDED, PAUSED, STALE_AFTER_SECONDS } from "../health/index.ts";
import { type Acceptance, lastSeenOf, type NodeObject, withoutVouched } from "../mesh/index.ts";
import type { ClusterMeshObject } from "./api/types.ts";
import {
  type ClusterId,
  type ClusterView,
  clusterIdOf,
  createOrphanCheck,
  type DesiredPairState,
  desiredPairState,
  diffPeers,
  type MeshPlan,
  meshIdOf,
  namespaceOf,
  type ObservedPeer,
  type PairPlan,
  type PeerDiff,
  parseObservedPeer,
  planClusters,
  type RawPeer,
  REMOVE_ALL_PEERS,
  usedGateways,
  withGateways,
} from "./plan/index.ts";
import { ClaimIndex, type ForeignKeys, foreignKeys, Owners } from "./sync/ownership.ts";

export interface ClusterObjects {
  readonly nodes: readonly NodeObject[];
  /** The Peers that already exist. */
  readonly peers: readonly RawPeer[];
  readonly accepts?: Acceptance | undefined;
}

export interface MeshPreview {
  readonly mesh: ClusterMeshObject;
  readonly plan: MeshPlan;
  readonly pairs: readonly PairPreview[];
}

/** The Peers of one source in one target. */
export interface PairPreview {
  readonly source: string;
  readonly target: string;
  readonly plan: PairPlan;
  readonly changes: PeerDiff;
  /** The target's existing Peers, by name. */
  readonly observed: ReadonlyMap<string, ObservedPeer>;
}

/**
 * Plans all meshes together, as one controller would.
 * @param clusterObjects By entry name. Other clusters are treated as unlisted.
 */
export function previewMeshes(
  objects: readonly ClusterMeshObject[],
  clusterObjects: ReadonlyMap<string, ClusterObjects>,
): readonly MeshPreview[] {
  const meshes = objects.map((mesh) => withUid(mesh, clusterObjects));
  const owners = new Owners(meshes);
  const views = new Map<ClusterId, ClusterView>();
  const peersByCluster = new Map<ClusterId, ReadonlyMap<string, ObservedPeer>>();
  for (const mesh of meshes) {
    for (const entry of mesh.spec?.clusters ?? []) {
      const found = clusterObjects.get(entry.name);
      const id = clusterIdOf(namespaceOf(mesh.metadata), entry);
      if (found === undefined || views.has(id)) continue;
      const peers = found.peers.map(parseObservedPeer);
      peersByCluster.set(id, new Map(peers.map((peer) => [peer.name, peer])));
      views.set(id, viewOf(found, foreignKeys(peers, owners, id)));
    }
  }
  const clusters = new Map([...peersByCluster].map(([id, peers]) => [id, { peers }]));
  const holders = new ClaimIndex({ clusters, meshes, owners });
  const holderOf = (target: ClusterId, prefix: string) => holders.find(target, prefix);
  const planned = planClusters({ meshes, clusters: views, holderOf });
  return meshes.map((mesh) => {
    const plan = planned.meshes.get(meshIdOf(mesh)) ?? { members: [] };
    const orphans = plan.blocked === undefined ? orphansOf(mesh, plan, peersByCluster, owners) : [];
    return { mesh, plan, pairs: [...pairsOf(mesh, plan, peersByCluster, owners), ...orphans] };
  });
}

type PeersByCluster = ReadonlyMap<ClusterId, ReadonlyMap<string, ObservedPeer>>;

function pairsOf(
  mesh: ClusterMeshObject,
  { members }: MeshPlan,
  peersByCluster: PeersByCluster,
  owners: Owners,
): PairPreview[] {
  const idOf = new Map(members.map((member) => [member.name, member.cluster]));
  return members.flatMap((member) =>
    [...member.targets].map(([target, planned]): PairPreview => {
      const id = idOf.get(target) ?? "";
      const gateways = members.find(({ name }) => name === target)?.gateways ?? [];
      const used = usedGateways(gateways, peersByCluster.get(member.cluster) ?? new Map());
      const plan = { ...planned, peers: withGateways(planned.peers, used) };
      const observed = peersByCluster.get(id) ?? new Map<string, ObservedPeer>();
      const changes = changesOf(mesh, member.name, desiredPairState(member, plan), { id, observed, owners });
      return { source: member.name, target, plan, changes, observed };
    }),
  );
}

/** The Peers that would be removed because their entry or the mesh was deleted. */
function orphansOf(
  mesh: ClusterMeshObject,
  plan: MeshPlan,
  peersByCluster: PeersByCluster,
  owners: Owners,
): PairPreview[] {
  const isOrphaned = createOrphanCheck(mesh, plan);
  const isBeingDeleted = mesh.metadata.deletionTimestamp !== undefined;
  return (mesh.spec?.clusters ?? []).flatMap((entry) => {
    const { name: target } = entry;
    const id = clusterIdOf(namespaceOf(mesh.metadata), entry);
    const observed = peersByCluster.get(id);
    const isMismatched = plan.members.some(
      ({ name, mismatchedNetworks }) => name === target && mismatchedNetworks !== undefined,
    );
    if (observed === undefined || isMismatched) return [];
    const owned = [...observed.values()].filter((peer) => owners.ownerOf(peer, id) === mesh.metadata.uid);
    const sources = [...new Set(owned.map(({ source }) => source))];
    const orphans = sources.filter((source) => {
      const peers = owned.filter((peer) => peer.source === source);
      return isOrphaned({ source, peers }, isBeingDeleted ? undefined : target);
    });
    return orphans.map((source = ""): PairPreview => {
      const changes = changesOf(mesh, source, REMOVE_ALL_PEERS, { id, observed, owners });
      return {
        source,
        target,
        plan: { peers: REMOVE_ALL_PEERS.peers, problems: [] },
        changes,
        observed,
      };
    });
  });
}

function changesOf(
  { metadata: { name, uid = "" } }: ClusterMeshObject,
  source: string,
  { peers: desired, ...state }: DesiredPairState,
  target: {
    readonly id: ClusterId;
    readonly observed: ReadonlyMap<string, ObservedPeer>;
    readonly owners: Owners;
  },
): PeerDiff {
  const adopts = target.owners.ownerOf({ mesh: name, source }, target.id) === uid;
  return diffPeers({
    mesh: { name, uid },
    source,
    adopts,
    desired,
    ...state,
    observed: target.observed.values(),
    now: 0,
    listedAt: 0,
  });
}

/**
 * A manifest from a file has no UID. If the existing Peers with its name have a single owner, that UID is
 * used, so that an edited manifest is compared with the Peers of the deployed one.
 */
function withUid(
  mesh: ClusterMeshObject,
  clusterObjects: ReadonlyMap<string, ClusterObjects>,
): ClusterMeshObject {
  const { name, uid } = mesh.metadata;
  if (uid !== undefined) return mesh;
  const placeholderUid = `new ${meshIdOf(mesh)}`;
  const observed = [...clusterObjects.values()].flatMap(({ peers }) => peers.map(parseObservedPeer));
  const owners = new Set(observed.flatMap((peer) => (peer.mesh === name ? (peer.owner ?? []) : [])));
  const [owner = placeholderUid] = owners.size === 1 ? owners : [];
  return { ...mesh, metadata: { ...mesh.metadata, uid: owner } };
}

function viewOf({ nodes, accepts }: ClusterObjects, keys: ForeignKeys): ClusterView {
  return { nodes, stale: withoutVouched(staleNodes(nodes), nodes), ...keys, apiServer: [], accepts };
}

/** Measures from the cluster's newest check-in, so that the age of the input files does not matter. */
function staleNodes(nodes: readonly NodeObject[]): ReadonlySet<string> {
  const seen = nodes.map((node) => [node.metadata.name, lastSeenOf(node)] as const);
  const newest = seen.reduce((latest, [, at]) => Math.max(latest, at === PAUSED ? 0 : at), 0);
  const isStale = (at: number) => at === PAUSE_ENDED || (at > 0 && newest - at >= STALE_AFTER_SECONDS);
  return new Set(seen.flatMap(([name, at]) => (isStale(at) ? [name] : [])));
}
