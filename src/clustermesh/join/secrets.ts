/** What the hub keeps of each cluster that joined: a Secret with its kubeconfig, and which cluster that is for. */
import { type KubeObject, SECRETS } from "../../kube/index.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { CLUSTER_UID, JOINED_BY, PEER_LABELS } from "../api/names.ts";
import { accountName, type HubAccount, marked, type Placed } from "./account.ts";
import type { Member, MeshPlace } from "./members.ts";

export interface JoinedSecret {
  readonly name: string;
  /** See `clusterUid`; undefined: the cluster joined before this was written down. */
  readonly uid: string | undefined;
}

/** Those that joins of this mesh made. @param joinedBy see `HubAccount` */
export async function joinedSecrets(
  { hub, namespace, name }: MeshPlace,
  joinedBy: string,
  signal?: AbortSignal,
): Promise<readonly JoinedSecret[]> {
  const labelSelector = `${PEER_LABELS.mesh}=${name}`;
  const { items } = await hub.client.list(SECRETS, { namespace, labelSelector, signal });
  return items.flatMap(({ metadata }) => {
    const { [JOINED_BY]: owner, [CLUSTER_UID]: uid } = metadata.annotations ?? {};
    return owner === joinedBy ? { name: metadata.name, uid } : [];
  });
}

/** A member keeps the Secret that a join made for it, also when its entry got another name since. Who has that name then gets another Secret. */
export function secretName(
  { name }: Pick<MeshPlace, "name">,
  member: Pick<Member, "name">,
  mesh: ClusterMeshObject | undefined,
): string {
  const prefix = `${accountName(name)}-`;
  const entry = mesh?.spec?.clusters.find((each) => each.name === member.name);
  const known = entry?.kubeconfigSecretRef?.name;
  if (known?.startsWith(prefix)) return known;
  const used = usedSecrets(mesh);
  let free = `${prefix}${member.name}`;
  // Names of entries have no dot, so it is nobody else's.
  for (let count = 2; used.has(free); count++) free = `${prefix}${member.name}.${count}`;
  return free;
}

/** Names of those that the entries have now. */
export function usedSecrets(mesh: ClusterMeshObject | undefined): ReadonlySet<string> {
  return new Set(mesh?.spec?.clusters.flatMap(({ kubeconfigSecretRef: ref }) => ref?.name ?? []));
}

/** Without the kubeconfig. */
export function secretOf(
  account: HubAccount,
  place: { readonly name: string; readonly namespace: string },
  annotations: KubeObject["metadata"]["annotations"] = {},
): Placed {
  const { name, namespace } = place;
  const metadata = marked(account, { name, namespace, annotations });
  return { resource: SECRETS, object: { metadata, type: "Opaque" } };
}
