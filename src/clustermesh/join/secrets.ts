/** The Secrets on the hub that hold each member's kubeconfig and cluster UID. */
import { type KubeObject, SECRETS } from "../../kube/index.ts";
import { CLUSTER_UID, JOINED_BY, PEER_LABELS } from "../api/names.ts";
import type { ClusterMeshObject } from "../api/types.ts";
import { accountName, type HubAccount, type ManagedObject, withOwnerMetadata } from "./account.ts";
import { type ClusterContext, clusterUid, isMesh, listMeshes, type MeshRef } from "./members.ts";

/** What the hub currently holds for one mesh. */
export interface MeshState extends MeshRef {
  /** All ClusterMeshes of the hub. */
  readonly meshes: readonly ClusterMeshObject[];
  readonly current: ClusterMeshObject | undefined;
  readonly account: HubAccount;
  /** The Secrets that joins of this mesh created. Those of earlier releases have no cluster UID. */
  readonly secrets: readonly { readonly name: string; readonly uid: string | undefined }[];
}

export async function readMeshState(
  ref: MeshRef & { readonly kiloNamespace: string; readonly installsController?: boolean },
  signal?: AbortSignal,
): Promise<MeshState> {
  const { hub, namespace, name, kiloNamespace } = ref;
  const meshes = await listMeshes(hub, signal, ref.installsController);
  const joinedBy = `${await clusterUid(hub, signal)}/${namespace}/${name}`;
  const labelSelector = `${PEER_LABELS.mesh}=${name}`;
  const { items } = await hub.client.list(SECRETS, { namespace, labelSelector, signal });
  const secrets = items.flatMap(({ metadata }) => {
    const { [JOINED_BY]: owner, [CLUSTER_UID]: uid } = metadata.annotations ?? {};
    return owner === joinedBy ? { name: metadata.name, uid } : [];
  });
  const current = meshes.find((mesh) => isMesh(mesh, ref));
  return { ...ref, meshes, current, secrets, account: { mesh: name, namespace: kiloNamespace, joinedBy } };
}

/** A member keeps its Secret when its entry is renamed. A new member with the old name gets a suffix. */
export function secretName(
  { name }: Pick<MeshRef, "name">,
  member: Pick<ClusterContext, "name">,
  mesh: ClusterMeshObject | undefined,
): string {
  const prefix = `${accountName(name)}-`;
  const entry = mesh?.spec?.clusters.find((each) => each.name === member.name);
  const existing = entry?.kubeconfigSecretRef?.name;
  if (existing?.startsWith(prefix)) return existing;
  const used = usedSecrets(mesh);
  let free = `${prefix}${member.name}`;
  // Entry names contain no dot, so this cannot be another member's default name.
  for (let count = 2; used.has(free); count++) free = `${prefix}${member.name}.${count}`;
  return free;
}

/** The names of the Secrets that the entries refer to. */
export function usedSecrets(mesh: ClusterMeshObject | undefined): ReadonlySet<string> {
  return new Set(mesh?.spec?.clusters.flatMap(({ kubeconfigSecretRef: ref }) => ref?.name ?? []));
}

/** The Secret without its data. */
export function kubeconfigSecret(
  account: HubAccount,
  ref: { readonly name: string; readonly namespace: string },
  annotations: KubeObject["metadata"]["annotations"] = {},
): ManagedObject {
  const { name, namespace } = ref;
  const metadata = withOwnerMetadata(account, { name, namespace, annotations });
  return { resource: SECRETS, object: { metadata, type: "Opaque" } };
}
