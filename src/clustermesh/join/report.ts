/** Reads what `kgctl clustermesh status` shows: each ClusterMesh, and the state of its credentials. */
import { ConfigError, isForbidden, isNotFound, parseClusterConfig, SECRETS } from "../../kube/index.ts";
import { REJOIN } from "../api/names.ts";
import type { ClusterEntry, ClusterMeshObject } from "../api/types.ts";
import { credentialLife } from "../sources/kubernetes/credentials.ts";
import { listMeshes, type Member } from "./members.ts";

export interface /*@rename MeshStanding=MeshReport*/ MeshStanding {
  readonly mesh: ClusterMeshObject;
  /** By entry name, without the local cluster. */
  readonly credentials: ReadonlyMap<string, CredentialStanding>;
}

export interface /*@rename CredentialStanding=CredentialReport*/ CredentialStanding {
  /** Unix seconds. Undefined if the credential states no expiry. */
  readonly /*@rename endsAt=expiresAt*/ endsAt?: number | undefined;
  /** Whether the controller renews it. */
  readonly isRenewed: boolean;
  /** The command that joins the cluster again. Undefined if `join` did not create the Secret. */
  readonly rejoin?: string | undefined;
  /** Why the credential cannot be read. */
  readonly /*@rename fault=error*/ fault?: string | undefined;
}

/** @throws JoinError, KubeError */
export async function /*@rename standingOf=readMeshReports*/ standingOf(
  hub: Member,
  signal?: AbortSignal,
): Promise<readonly MeshStanding[]> {
  const reports: MeshStanding[] = [];
  for (const mesh of await listMeshes(hub, signal)) {
    const credentials = new Map<string, CredentialStanding>();
    for (const entry of mesh.spec?.clusters ?? []) {
      if (entry.local !== true) credentials.set(entry.name, await credentialOf(hub, mesh, entry, signal));
    }
    reports.push({ mesh, credentials });
  }
  return reports;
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
