/**
 * The inventory of a mesh lists the clusters that may hold its Peers. Removing an entry from the spec also
 * removes the name of its Secret, so a controller that was down at the time could not find the Peers again.
 * An annotation therefore records each cluster from before its first Peer is written until its last is gone.
 */
import { memoizeByIdentity } from "../../mesh/index.ts";
import { CLUSTER_INVENTORY, FINALIZER } from "../api/names.ts";
import type { ClusterEntry, ClusterMeshObject } from "../api/types.ts";
import { type ClusterId, clusterIdOf, namespaceOf } from "../plan/index.ts";

const LOCAL: ClusterId = "local";

export interface Inventory {
  /** The entries of the spec, without those that name no cluster or repeat one. The planner rejects those. */
  readonly entries: ReadonlyMap<ClusterId, ClusterEntry>;
  /** The clusters in the annotation. Malformed items are ignored. */
  readonly recorded: ReadonlySet<ClusterId>;
  /** Both of the above. A mesh created under kilo-clustermesh-operator has Peers but no annotation. */
  readonly clusters: ReadonlySet<ClusterId>;
  /** Whether the finalizer is set and every entry is recorded. Peers may be written only then. */
  readonly isRegistered: boolean;
}

export const inventoryOf = memoizeByIdentity((mesh: ClusterMeshObject): Inventory => {
  const namespace = namespaceOf(mesh.metadata);
  const entries = new Map<ClusterId, ClusterEntry>();
  for (const entry of mesh.spec?.clusters ?? []) {
    const id = idOfEntry(mesh, entry);
    if (isValidItem(annotationItem(mesh, id)) && !entries.has(id)) entries.set(id, entry);
  }
  const items = (mesh.metadata.annotations?.[CLUSTER_INVENTORY] ?? "").split(" ").filter(isValidItem);
  const recorded = new Set(items.map((item) => (item === LOCAL ? item : `${namespace}/${item}`)));
  return {
    entries,
    recorded,
    clusters: new Set([...recorded, ...entries.keys()]),
    isRegistered: hasFinalizer(mesh) && [...entries.keys()].every((id) => recorded.has(id)),
  };
});

export function idOfEntry({ metadata }: ClusterMeshObject, entry: ClusterEntry): ClusterId {
  return clusterIdOf(namespaceOf(metadata), entry);
}

export function hasFinalizer({ metadata }: ClusterMeshObject): boolean {
  return metadata.finalizers?.includes(FINALIZER) === true;
}

export function isDeleting({ metadata }: ClusterMeshObject): boolean {
  return metadata.deletionTimestamp !== undefined;
}

/** A merge patch that records these clusters and sets the finalizer. With no clusters, it removes both. */
export function inventoryPatch(mesh: ClusterMeshObject, ids: Iterable<ClusterId>): unknown {
  const items = [...ids].map((id) => annotationItem(mesh, id)).sort();
  const others = (mesh.metadata.finalizers ?? []).filter((finalizer) => finalizer !== FINALIZER);
  return {
    metadata: {
      resourceVersion: mesh.metadata.resourceVersion,
      finalizers: items.length === 0 ? others : [...others, FINALIZER],
      annotations: { [CLUSTER_INVENTORY]: items.length === 0 ? null : items.join(" ") },
    },
  };
}

/** `local`, or `SECRET/KEY`. The namespace is always that of the mesh. */
function annotationItem({ metadata }: ClusterMeshObject, id: ClusterId): string {
  return id === LOCAL ? id : id.slice(namespaceOf(metadata).length + 1);
}

function isValidItem(item: string): boolean {
  return item === LOCAL || /^[^/\s]+\/[^/\s]+$/.test(item);
}
