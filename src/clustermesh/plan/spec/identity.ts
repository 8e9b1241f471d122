/** Identifies meshes and clusters, and detects a kubeconfig that points to the wrong cluster. */
import { containsPrefix, type Prefix, parsePrefix, trimmed } from "../../../ip/index.ts";
import type { NodeObject } from "../../../mesh/index.ts";
import type { ClusterEntry, ClusterMeshObject } from "../../api/types.ts";
import type { ClusterId, MeshId } from "../model.ts";

/** Entries with the same Secret and key refer to the same cluster, regardless of their names. */
export function clusterIdOf(meshNamespace: string, entry: ClusterEntry): ClusterId {
  if (entry.local === true) return "local";
  const { name = "", key = "" } = entry.kubeconfigSecretRef ?? {};
  return `${meshNamespace}/${name}/${key}`;
}

export function meshIdOf({ metadata }: ClusterMeshObject): MeshId {
  return `${namespaceOf(metadata)}/${metadata.name}`;
}

export function namespaceOf({ namespace }: ClusterMeshObject["metadata"]): string {
  return namespace ?? "default";
}

/**
 * Whether a cluster with these nodes could be the one that the entry describes. The networks of a mesh's
 * clusters are disjoint, so pod CIDRs identify a cluster without contacting the others. Nodes that have no
 * pod CIDR yet match any entry.
 */
export function mayMatchEntry(entry: ClusterEntry, nodes: readonly NodeObject[]): boolean {
  const networks = entry.allowedNetworks.flatMap((text) => parsePrefix(text) ?? []);
  return !isIdentityMismatch(networks, nodes) || nodes.every((node) => podCIDRsOf(node).length === 0);
}

/**
 * Whether a cluster has nodes, but none with a pod CIDR in the entry's networks. It is then treated as the
 * wrong cluster: it gets no Peers, and the entry's Peers in other clusters are kept. That costs the right
 * cluster nothing, since it could not take part without such a node.
 */
export function isIdentityMismatch(networks: readonly Prefix[], nodes: readonly NodeObject[]): boolean {
  if (nodes.length === 0) return false;
  return !nodes.some((node) =>
    podCIDRsOf(node).some((pod) => networks.some((network) => containsPrefix(network, pod))),
  );
}

/** Reads both `podCIDR` and `podCIDRs`. */
export function podCIDRsOf({ spec }: NodeObject): Prefix[] {
  const texts = new Set([...(spec?.podCIDRs ?? []), spec?.podCIDR ?? ""]);
  return trimmed([...texts].flatMap((text) => parsePrefix(text) ?? []));
}
