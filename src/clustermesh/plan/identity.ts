/** By what meshes and clusters are told apart. */
import type { ClusterEntry, ClusterMeshObject } from "../api/mesh-object.ts";
import type { ClusterId, MeshId } from "./model.ts";

/**
 * Which cluster an entry means: the one of the controller, or the one that its kubeconfig leads to. Two entries with one Secret are one cluster,
 * whatever they call it; the same name with two Secrets is two (W23).
 */
export function clusterIdOf(meshNamespace: string, entry: ClusterEntry): ClusterId {
  if (entry.local === true) return "local";
  const { name = "", key = "" } = entry.kubeconfigSecretRef ?? {};
  return `${meshNamespace}/${name}/${key}`;
}

/** `NAMESPACE/NAME`. An object without a namespace is in `default`. */
export function meshIdOf({ metadata }: ClusterMeshObject): MeshId {
  return `${namespaceOf(metadata)}/${metadata.name}`;
}

/** The namespace in which the mesh's Secrets are. */
export function namespaceOf({ namespace }: ClusterMeshObject["metadata"]): string {
  return namespace ?? "default";
}
