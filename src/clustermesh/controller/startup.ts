/** The steps that run once, before the controller starts. */
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  isForbidden,
  type KubeClient,
  LEASES,
  type LeaseObject,
} from "../../kube/index.ts";
import { type Clock, sleep } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import { CLUSTER_MESH_CRD } from "../api/crd.ts";
import { FIELD_MANAGER, LEASE } from "../api/names.ts";

/** A holder renews its Lease every 2 s. Watching for a renewal needs no synchronized clocks. */
const RENEWAL_WAIT_MS = 6_000;

class OtherControllerError extends Error {
  readonly code = "other-controller";
}

interface SingletonOptions {
  readonly client: Pick<KubeClient, "list">;
  /** The namespace of our own Lease. */
  readonly namespace: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Two controllers would undo each other's Peers, and leader election excludes only those in the same
 * namespace. This also detects kilo-clustermesh-operator, whose Lease has the same name.
 * @throws OtherControllerError if the Lease is being renewed in another namespace
 */
export async function assertNoOtherController(options: SingletonOptions): Promise<void> {
  const { namespace, clock, log } = options;
  try {
    const before = await leasesInOtherNamespaces(options);
    if (before.size === 0) return;
    log.info("found a controller's Lease in another namespace; checking whether it is still renewed", {
      namespaces: [...before.keys()],
      seconds: RENEWAL_WAIT_MS / 1000,
    });
    await sleep(clock, RENEWAL_WAIT_MS);
    for (const [other, { metadata, spec }] of await leasesInOtherNamespaces(options)) {
      if (before.get(other)?.metadata.resourceVersion === metadata.resourceVersion) continue;
      throw new OtherControllerError(
        `cannot run clustermesh in namespace ${namespace}: a controller runs in namespace ${other} (${spec?.holderIdentity}); ` +
          `stop it first, or run this one there (POD_NAMESPACE=${other})`,
      );
    }
  } catch (error) {
    if (!isForbidden(error)) throw error;
    log.info("cannot list Leases; make sure that no controller runs in another namespace", { lease: LEASE });
  }
}

/** The Leases that have a holder, by namespace. */
async function leasesInOtherNamespaces({
  client,
  namespace,
}: SingletonOptions): Promise<ReadonlyMap<string, LeaseObject>> {
  const { items } = await client.list(LEASES, { fieldSelector: `metadata.name=${LEASE}` });
  const held = items.filter(
    ({ metadata, spec }) => metadata.namespace !== namespace && Boolean(spec?.holderIdentity),
  );
  return new Map(held.map((lease) => [lease.metadata.namespace ?? "", lease]));
}

/** Creates or updates the CRD. A failure is only logged, because the right CRD may already be installed. */
export async function installCrd(client: Pick<KubeClient, "patch">, log: Logger): Promise<void> {
  const options = { kind: "apply", force: true, fieldManager: FIELD_MANAGER } as const;
  try {
    await client.patch(
      CUSTOM_RESOURCE_DEFINITIONS,
      CLUSTER_MESH_CRD.metadata.name,
      CLUSTER_MESH_CRD,
      options,
    );
  } catch (error) {
    log.warn("cannot install the ClusterMesh CRD; apply docs/clustermesh-crd.yaml if it is missing", {
      error,
    });
  }
}
