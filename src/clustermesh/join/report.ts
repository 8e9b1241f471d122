/** Reads what `kgctl clustermesh status` shows: each ClusterMesh, and the state of its credentials. */
import { ConfigError, isForbidden, isNotFound, parseClusterConfig, SECRETS } from "../../kube/index.ts";
import { decodeText } from "../../kube/yaml/index.ts";
import { REJOIN } from "../api/names.ts";
import type { ClusterEntry, ClusterMeshObject } from "../api/types.ts";
import { credentialLifetime } from "../sources/kubernetes/credentials.ts";
import { type ClusterContext, listMeshes } from "./members.ts";

export interface MeshReport {
  readonly mesh: ClusterMeshObject;
  /** By entry name, without the local cluster. */
  readonly credentials: ReadonlyMap<string, CredentialReport>;
}

export interface CredentialReport {
  /** Unix seconds. Undefined if the credential states no expiry. */
  readonly expiresAt?: number | undefined;
  /** Whether the controller renews it. */
  readonly isRenewed: boolean;
  /** The command that joins the cluster again. Undefined if `join` did not create the Secret. */
  readonly rejoin?: string | undefined;
  /** Why the credential cannot be read. */
  readonly error?: string | undefined;
}

/** @throws JoinError, KubeError */
export async function readMeshReports(
  hub: ClusterContext,
  signal?: AbortSignal,
): Promise<readonly MeshReport[]> {
  const reports: MeshReport[] = [];
  for (const mesh of await listMeshes(hub, signal)) {
    const credentials = new Map<string, CredentialReport>();
    for (const entry of mesh.spec?.clusters ?? []) {
      if (entry.local !== true) credentials.set(entry.name, await credentialOf(hub, mesh, entry, signal));
    }
    reports.push({ mesh, credentials });
  }
  return reports;
}

async function credentialOf(
  { client }: ClusterContext,
  { metadata: { namespace } }: ClusterMeshObject,
  { kubeconfigSecretRef: ref }: ClusterEntry,
  signal?: AbortSignal,
): Promise<CredentialReport> {
  if (ref === undefined) return { isRenewed: false, error: "it has no kubeconfigSecretRef" };
  const where = `Secret ${namespace}/${ref.name}`;
  let rejoin: string | undefined;
  try {
    const { metadata, data } = await client.get(SECRETS, ref.name, { namespace, signal });
    rejoin = metadata.annotations?.[REJOIN];
    const text = decodeText(Buffer.from(data?.[ref.key] ?? "", "base64"));
    if (text === "") return { isRenewed: false, rejoin, error: `${where} has no key ${ref.key}` };
    const { expiresAt, account } = credentialLifetime(parseClusterConfig(text, `kubeconfig of ${where}`));
    return { expiresAt: expiresAt, isRenewed: account !== undefined, rejoin };
  } catch (error) {
    if (isNotFound(error)) return { isRenewed: false, error: `there is no ${where}` };
    if (isForbidden(error)) return { isRenewed: false, error: `you may not read ${where}` };
    if (error instanceof ConfigError) return { isRenewed: false, rejoin, error: error.message };
    throw error;
  }
}
