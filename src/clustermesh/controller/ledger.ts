/**
 * Which clusters may hold Peers of a mesh. An entry that is removed takes the name of its Secret with it, and who was away then would never find its
 * Peers again; so it stands in an annotation of the mesh, from before the first Peer is written until the last one is gone.
 */
import { onceFor } from "../../mesh/index.ts";
import type { ClusterEntry, ClusterMeshObject } from "../api/mesh-object.ts";
import { CLUSTERS, FINALIZER } from "../api/names.ts";
import { type ClusterId, clusterIdOf, namespaceOf } from "../plan/index.ts";

export function idOfEntry({ metadata }: ClusterMeshObject, entry: ClusterEntry): ClusterId {
  return clusterIdOf(namespaceOf(metadata), entry);
}

/** Which clusters matter to a mesh. */
export interface Ledger {
  /** As they are now, by their clusters. The plan refuses a mesh with one that names no cluster, or with two for one: such are left out. */
  readonly entries: ReadonlyMap<ClusterId, ClusterEntry>;
  /** What the annotation says. Texts that name no cluster are left out. */
  readonly remembered: ReadonlySet<ClusterId>;
  /** All that may hold Peers of the mesh: one of the old operator's remembers none. */
  readonly holders: ReadonlySet<ClusterId>;
  /** Whether the mesh is ready for Peers in all of its clusters: whoever comes after us would find them. */
  readonly isRegistered: boolean;
}

/** Each pass and each look asks for it, often several times. */
export const ledgerOf = onceFor((mesh: ClusterMeshObject): Ledger => {
  const namespace = namespaceOf(mesh.metadata);
  const entries = new Map<ClusterId, ClusterEntry>();
  for (const entry of mesh.spec?.clusters ?? []) {
    const id = idOfEntry(mesh, entry);
    if (namesCluster(wordOf(mesh, id)) && !entries.has(id)) entries.set(id, entry);
  }
  const words = (mesh.metadata.annotations?.[CLUSTERS] ?? "").split(" ").filter(namesCluster);
  const remembered = new Set(words.map((word) => (word === LOCAL ? word : `${namespace}/${word}`)));
  return {
    entries,
    remembered,
    holders: new Set([...remembered, ...entries.keys()]),
    isRegistered: hasFinalizer(mesh) && [...entries.keys()].every((id) => remembered.has(id)),
  };
});

export function hasFinalizer({ metadata }: ClusterMeshObject): boolean {
  return metadata.finalizers?.includes(FINALIZER) === true;
}

/** A merge patch that makes these the clusters of the mesh, with the finalizer; of no clusters: without either. */
export function ledgerPatch(mesh: ClusterMeshObject, ids: Iterable<ClusterId>): unknown {
  const words = [...ids].map((id) => wordOf(mesh, id)).sort();
  const others = (mesh.metadata.finalizers ?? []).filter((finalizer) => finalizer !== FINALIZER);
  return {
    metadata: {
      resourceVersion: mesh.metadata.resourceVersion,
      finalizers: words.length === 0 ? others : [...others, FINALIZER],
      annotations: { [CLUSTERS]: words.length === 0 ? null : words.join(" ") },
    },
  };
}

const LOCAL: ClusterId = "local";

/** As the annotation has it. */
function wordOf({ metadata }: ClusterMeshObject, id: ClusterId): string {
  return id === LOCAL ? id : id.slice(namespaceOf(metadata).length + 1);
}

function namesCluster(word: string): boolean {
  return word === LOCAL || /^[^/\s]+\/[^/\s]+$/.test(word);
}
