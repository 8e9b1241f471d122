import type { KubeClient } from "../../kube/index.ts";
import { exponentialBackoff, WorkQueue } from "../../runtime/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import type { ClusterMeshObject } from "../api/types.ts";
import { meshIdOf } from "../plan/index.ts";
import { prunedServicesSpec } from "../services/sync/index.ts";
import type { ClusterDependencies } from "../sources/kubernetes/dependencies.ts";
import { installCrd } from "./startup.ts";

const BACKOFF = { initialMs: 2_000, maxMs: 300_000 };

export interface SpecRestorerOptions {
  readonly hub: Pick<KubeClient, "patch">;
  readonly dependencies: Pick<ClusterDependencies, "clock" | "random" | "log">;
  readonly mayWrite: () => boolean;
  readonly meshes: () => Iterable<ClusterMeshObject>;
  /** If the field was only hidden, the patch changes nothing, and no watch event shows that it is back. */
  readonly relist: () => void;
}

/**
 * Reinstalls the CRD and restores `spec.services` after an older controller has pruned it. Otherwise the next
 * edit of the spec would look as if it had turned Services off. Add to the queue when the meshes change.
 */
export function createSpecRestorer(options: SpecRestorerOptions): WorkQueue {
  const { hub, dependencies, mayWrite, meshes, relist } = options;
  const { clock, random, log } = dependencies;
  const restore = async (mesh: ClusterMeshObject, signal: AbortSignal) => {
    const services = prunedServicesSpec(mesh);
    if (services === undefined || !mayWrite()) return;
    await installCrd(hub, log);
    const { namespace, name, resourceVersion } = mesh.metadata;
    const patch = { metadata: { resourceVersion }, spec: { services } };
    const stored = await hub.patch(CLUSTER_MESHES, name, patch, { kind: "merge", namespace, signal });
    if (stored.spec?.services === undefined) throw new Error("the installed ClusterMesh CRD lacks the field");
    log.info("restored spec.services, which the CRD of version 0.1.0 (36eba79) had removed", {
      mesh: meshIdOf(mesh),
    });
    relist();
  };
  return new WorkQueue({
    clock,
    reconcile: async (_, signal) => {
      for (const mesh of [...meshes()]) await restore(mesh, signal);
    },
    strictBackoff: true,
    rateLimit: { burst: 1, intervalMs: BACKOFF.initialMs },
    retryPolicy: () => exponentialBackoff({ ...BACKOFF, random }),
    onFailure: (error, retryInMs) =>
      log.warn("cannot restore spec.services; Services are still shared", { error, retryInMs }),
  });
}
