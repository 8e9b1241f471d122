/** A mesh as its hub knows it, for people: the object with its status, and how long the hub can still reach each member. */
import { ConfigError, isForbidden, isNotFound, parseClusterConfig, SECRETS } from "../../kube/index.ts";
import type { ClusterEntry, ClusterMeshObject } from "../api/mesh-object.ts";
import { REJOIN } from "../api/names.ts";
import { credentialLife } from "../sources/kubernetes/credentials.ts";
import { type Member, meshesOf } from "./members.ts";

export interface MeshStanding {
  readonly mesh: ClusterMeshObject;
  /** By the name of the entry; of those that have a kubeconfig. */
  readonly credentials: ReadonlyMap<string, CredentialStanding>;
}

export interface CredentialStanding {
  /** Unix seconds; undefined: never, or it cannot be told. */
  readonly endsAt?: number | undefined;
  /** Whether the controller renews it. */
  readonly isRenewed: boolean;
  /** The command that joins the cluster anew; undefined where no join made the kubeconfig. */
  readonly rejoin?: string | undefined;
  /** Why nothing is known. */
  readonly fault?: string | undefined;
}

/** All meshes of the hub, in its order. @throws JoinError, KubeError */
export async function standingOf(hub: Member, signal?: AbortSignal): Promise<readonly MeshStanding[]> {
  const standings: MeshStanding[] = [];
  for (const mesh of await meshesOf(hub, signal)) {
    const credentials = new Map<string, CredentialStanding>();
    for (const entry of mesh.spec?.clusters ?? []) {
      if (entry.local !== true) credentials.set(entry.name, await credentialOf(hub, mesh, entry, signal));
    }
    standings.push({ mesh, credentials });
  }
  return standings;
}

async function credentialOf(
  { client }: Member,
  { metadata: { namespace } }: ClusterMeshObject,
  { kubeconfigSecretRef: ref }: ClusterEntry,
  signal?: AbortSignal,
): Promise<CredentialStanding> {
  if (ref === undefined) return { isRenewed: false, fault: "it has no kubeconfigSecretRef" };
  const where = `Secret ${namespace}/${ref.name}`;
  let rejoin: string | undefined;
  try {
    const { metadata, data } = await client.get(SECRETS, ref.name, { namespace, signal });
    rejoin = metadata.annotations?.[REJOIN];
    const text = Buffer.from(data?.[ref.key] ?? "", "base64").toString("utf8");
    if (text === "") return { isRenewed: false, rejoin, fault: `${where} has no key ${ref.key}` };
    const { endsAt, account } = credentialLife(parseClusterConfig(text, `kubeconfig of ${where}`));
    return { endsAt, isRenewed: account !== undefined, rejoin };
  } catch (error) {
    if (isNotFound(error)) return { isRenewed: false, fault: `there is no ${where}` };
    if (isForbidden(error)) return { isRenewed: false, fault: `you may not read ${where}` };
    if (error instanceof ConfigError) return { isRenewed: false, rejoin, fault: error.message };
    throw error;
  }
}
