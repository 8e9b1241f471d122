/** Whether a kubeconfig leads to the cluster that it should. */
import { containsPrefix, type Prefix, parsePrefix } from "../../ip/index.ts";
import type { NodeObject } from "../../mesh/index.ts";
import type { ClusterEntry } from "../api/mesh-object.ts";

/**
 * Whether a cluster with these nodes can be the one that an entry means. No two clusters of a mesh have the same networks, so those of pods tell them
 * apart, also after a Secret got another cluster's kubeconfig, and while one of them cannot be asked. True as long as no node has a pod network.
 */
export function canBe(entry: ClusterEntry, nodes: readonly NodeObject[]): boolean {
  const networks = entry.allowedNetworks.flatMap((text) => parsePrefix(text) ?? []);
  return !isStranger(networks, nodes) || nodes.every((node) => podNetworks(node).length === 0);
}

/**
 * Whether a cluster has nodes, but none with a pod network in these, which its entry allows. Until one has, it is taken for another cluster: nothing of
 * the mesh is written there, and what stands for the entry elsewhere stays. The right one loses nothing by that: without such a node it cannot take part.
 */
export function isStranger(networks: readonly Prefix[], nodes: readonly NodeObject[]): boolean {
  if (nodes.length === 0) return false;
  return !nodes.some((node) =>
    podNetworks(node).some((pod) => networks.some((network) => containsPrefix(network, pod))),
  );
}

/** Pod CIDRs of a node, of both fields. */
export function podNetworks({ spec }: NodeObject): Prefix[] {
  const texts = new Set([...(spec?.podCIDRs ?? []), spec?.podCIDR ?? ""]);
  return [...texts].flatMap((text) => parsePrefix(text) ?? []);
}
