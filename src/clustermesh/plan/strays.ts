/** Peers of a mesh that stand where none of their source belong any more. */
import { containsPrefix, parsePrefix } from "../../ip/index.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import type { HeldPeer, MeshPlan } from "./model.ts";
import { allowedIPsOf } from "./peer-text.ts";

/** Peers of one mesh and source in one cluster. */
export interface SourcePeers {
  readonly source: string | undefined;
  readonly peers: readonly HeldPeer[];
}

/**
 * Tells whether a cluster holds Peers of the mesh for nobody: their entry is gone, they stand for the cluster itself, or the mesh has left it. Nothing holds
 * them back. An entry that got another name while its cluster cannot be asked, or its kubeconfig is another's, is known by its networks: its Peers stay until
 * the new ones can be written.
 * @param own of the answer: name of the cluster's entry; undefined: it has none, or the mesh is being deleted
 */
export function strayFinder(
  { spec }: ClusterMeshObject,
  plan: MeshPlan | undefined,
): (group: SourcePeers, own: string | undefined) => boolean {
  const entries = spec?.clusters ?? [];
  const names = new Set(entries.map(({ name }) => name));
  const here = (plan?.members ?? []).filter((member) => member.exported && member.deserted === undefined);
  const absent = entries.filter((entry) => here.every(({ name }) => name !== entry.name));
  const networks = absent.flatMap(({ allowedNetworks }) =>
    allowedNetworks.flatMap((text) => parsePrefix(text) ?? []),
  );
  const isOfAbsent = ({ text }: HeldPeer) =>
    allowedIPsOf(text).some((allowed) => {
      const prefix = parsePrefix(allowed);
      return prefix !== undefined && networks.some((network) => containsPrefix(network, prefix));
    });
  return ({ source, peers }, own) => {
    if (own === undefined || source === own) return true;
    if (source !== undefined && names.has(source)) return false;
    return networks.length === 0 || !peers.some(isOfAbsent);
  };
}
