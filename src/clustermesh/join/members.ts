/** The types and lookups that `join`, `leave` and `status` share. */
import {
  type ClusterConfig,
  ignoreNotFound,
  isConflict,
  type KubeClient,
  sameValue,
} from "../../kube/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import { SERVICES_BACKUP } from "../api/names.ts";
import type { ClusterMeshObject, ClusterMeshSpec } from "../api/types.ts";
import type { ManagedObject } from "./account.ts";
import { NAMESPACES } from "./resources.ts";

const MAX_PATCH_ATTEMPTS = 5;

/** A cluster as the user reaches it, through a kubeconfig context with administrative permissions. */
export interface ClusterContext {
  /** The name of its entry in the ClusterMesh. */
  readonly name: string;
  readonly client: KubeClient;
  readonly config: ClusterConfig;
}

export interface MeshRef {
  readonly hub: ClusterContext;
  readonly namespace: string;
  readonly name: string;
}

export interface MembershipStep {
  /** What the step does and where. It is shown before the step runs. */
  readonly text: string;
  /** The object that the step applies, unless it contains a credential or is the ClusterMesh. */
  readonly creates?: (ManagedObject & { readonly cluster: string }) | undefined;
  /** Idempotent. Resolves to an optional note for the user. @throws KubeError */
  readonly run: (signal?: AbortSignal) => Promise<string | undefined>;
}

/** Identifies a cluster by the UID of its kube-system namespace, which lasts as long as the cluster. */
export async function clusterUid({ client }: ClusterContext, signal?: AbortSignal): Promise<string> {
  return (await client.get(NAMESPACES, "kube-system", { signal })).metadata.uid ?? "";
}

/** @throws JoinError if the ClusterMesh CRD is not installed, unless it is about to be */
export async function listMeshes(
  hub: ClusterContext,
  signal?: AbortSignal,
  installsController = false,
): Promise<readonly ClusterMeshObject[]> {
  const list = await hub.client.list(CLUSTER_MESHES, { signal }).catch(ignoreNotFound);
  if (list !== undefined || installsController) return list?.items ?? [];
  const reason = `cannot use ${hub.name} as hub: the ClusterMesh CRD is not installed`;
  const advice =
    "give the context of the hub, or install the controller there first, as `join --install-controller` does";
  throw new JoinError("NotInstalled", `${reason}; ${advice}`);
}

/**
 * Fails with a conflict if the spec has changed since `planned` was read. The controller's writes of status and
 * annotations also change the resource version, but do not invalidate a plan.
 */
export async function patchMeshSpec(
  { hub: { client }, name, namespace }: MeshRef,
  planned: ClusterMeshObject,
  spec: ClusterMeshSpec,
  signal?: AbortSignal,
): Promise<void> {
  // An older CRD drops `spec.services`, so the controller's backup would turn Services on again after an upgrade.
  const annotations = spec.services?.enabled === false ? { [SERVICES_BACKUP]: null } : undefined;
  await retryConflicts(async (attempt) => {
    const latest = attempt === 1 ? planned : await client.get(CLUSTER_MESHES, name, { namespace, signal });
    const isUnchanged =
      latest.metadata.deletionTimestamp === undefined && sameValue(latest.spec, planned.spec);
    const { resourceVersion } = (isUnchanged ? latest : planned).metadata;
    const body = { metadata: { resourceVersion, annotations }, spec };
    await client.patch(CLUSTER_MESHES, name, body, { kind: "merge", namespace, signal });
  });
}

/** Repeats a read and a write of the ClusterMesh, because the controller may write it between the two. */
export async function retryConflicts<T>(readAndWrite: (attempt: number) => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await readAndWrite(attempt);
    } catch (error) {
      if (!isConflict(error) || attempt === MAX_PATCH_ATTEMPTS) throw error;
    }
  }
}

export function isMesh({ metadata }: ClusterMeshObject, { namespace, name }: MeshRef): boolean {
  return metadata.name === name && metadata.namespace === namespace;
}

/**
 * Why a cluster cannot join or leave. The message is for the user and says what to do.
 *
 * Codes: `SameCluster`, `WrongCluster` (a context leads to another cluster), `Foreign` (an object has another
 * owner), `NotInstalled`, `NotReachable`, `CredentialRejected`, `NetworksUnknown`, `Blocked` (the controller
 * would reject the mesh) and `NoSuchCluster`.
 */
export class JoinError extends Error {
  override readonly name = "JoinError";
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}
