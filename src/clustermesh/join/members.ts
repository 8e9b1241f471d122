/** Clusters as whoever joins them has them: by contexts of a kubeconfig, with rights to make accounts. */
import { type ClusterConfig, isNotFound, type KubeClient } from "../../kube/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { JoinError } from "./errors.ts";
import { NAMESPACES } from "./resources.ts";

export interface Member {
  /** Of its entry in the ClusterMesh. */
  readonly name: string;
  readonly client: KubeClient;
  readonly config: ClusterConfig;
}

/** Which ClusterMesh, on which hub. */
export interface MeshPlace {
  readonly hub: Member;
  readonly namespace: string;
  readonly name: string;
}

/** One thing that is done when it is wanted. */
export interface Step {
  /** What it does, and where: said before it is done. */
  readonly text: string;
  /** Resolves to what there is to say of it afterwards. Done twice it does no harm. @throws KubeError */
  readonly run: (signal?: AbortSignal) => Promise<string | undefined>;
}

/** Names a cluster for good, whatever it is called: the UID of kube-system, which every cluster has from its beginning. */
export async function clusterUid({ client }: Member, signal?: AbortSignal): Promise<string> {
  return (await client.get(NAMESPACES, "kube-system", { signal })).metadata.uid ?? "";
}

/** What `JOINED_BY` says of everything that joins this mesh. */
export async function joinedBy({ hub, namespace, name }: MeshPlace, signal?: AbortSignal): Promise<string> {
  return `${await clusterUid(hub, signal)}/${namespace}/${name}`;
}

/** All ClusterMeshes of the hub. @throws JoinError when it does not know what that is */
export async function meshesOf(hub: Member, signal?: AbortSignal): Promise<readonly ClusterMeshObject[]> {
  try {
    return (await hub.client.list(CLUSTER_MESHES, { signal })).items;
  } catch (error) {
    if (!isNotFound(error)) throw error;
    const advice = "give the context of the hub, or install the controller there first";
    throw new JoinError(
      "NotInstalled",
      `cannot use ${hub.name} as hub: it has no ClusterMesh definition; ${advice}`,
    );
  }
}

/** Whether an object is that mesh. */
export function isMesh({ metadata }: ClusterMeshObject, { namespace, name }: MeshPlace): boolean {
  return metadata.name === name && metadata.namespace === namespace;
}
