/** The status of a ClusterMesh. */
import type { ClusterMeshStatus, ClusterStatus, Condition } from "../api/mesh-object.ts";
import type { MeshReason } from "../api/reasons.ts";
import type { MeshPlan } from "../plan/model.ts";
import { clusterStatus } from "./cluster-status.ts";
import { ConditionMaker, type Finding } from "./conditions.ts";
import type { StatusInput } from "./input.ts";
import { fitted } from "./size.ts";
import { timeText } from "./text.ts";

/**
 * What to write, whole. Equal in value to `mesh.status` when nothing has to be written; the server keeps fields in another order. To be asked again
 * when something changed, and while a cluster is silent, since a minute of that makes a difference.
 */
export function meshStatus(input: StatusInput): ClusterMeshStatus {
  const clusters = (input.mesh.spec?.clusters ?? []).map((entry) => clusterStatus(entry, input));
  const ready = clusters.filter((cluster) => readyOf(cluster)?.status === "True");
  return fitted({
    clustersReady: `${ready.length}/${clusters.length}`,
    peersReady: peersReady(clusters, input),
    conditions: meshConditions(clusters, input),
    clusters,
  });
}

function meshConditions(clusters: readonly ClusterStatus[], { mesh, plan, now }: StatusInput): Condition[] {
  const maker = new ConditionMaker(mesh.status?.conditions, mesh.metadata.generation, timeText(now));
  const ready = maker.make("Ready", meshReadiness(clusters, plan.blocked));
  return [withOldestGeneration(ready, clusters), maker.make("NetworksOverlap", overlap(plan.blocked))];
}

function meshReadiness(clusters: readonly ClusterStatus[], blocked: MeshPlan["blocked"]): Finding {
  if (blocked?.reason === "CIDROverlap") {
    return { status: "False", reason: "NetworksOverlap", message: "CIDR overlap detected across meshes" };
  }
  if (blocked !== undefined) return { status: "False", ...blocked };
  const waiting = clusters.flatMap((cluster) => {
    const ready = readyOf(cluster);
    return ready === undefined || ready.status === "True" ? [] : [{ name: cluster.name, ready }];
  });
  // The cause, not what follows from it.
  const first = waiting.find(({ ready }) => ready.reason !== "NoOtherCluster") ?? waiting[0];
  if (first === undefined) {
    return { status: "True", reason: "Reconciled", message: "all clusters reconciled successfully" };
  }
  const others = waiting.length > 1 ? ` (and ${waiting.length - 1} more of ${clusters.length} clusters)` : "";
  const message = `${first.name}: ${first.ready.message}${others}`;
  return { status: "False", reason: first.ready.reason as MeshReason, message };
}

/** Who waits for the object's newest generation to be ready must not be told so by clusters that were ready for the one before. */
function withOldestGeneration(ready: Condition, clusters: readonly ClusterStatus[]): Condition {
  if (ready.status !== "True" || ready.observedGeneration === undefined) return ready;
  const generations = clusters.map((cluster) => readyOf(cluster)?.observedGeneration ?? 0);
  return { ...ready, observedGeneration: Math.min(ready.observedGeneration, ...generations) };
}

function overlap(blocked: MeshPlan["blocked"]): Finding {
  if (blocked === undefined)
    return { status: "False", reason: "NoOverlap", message: "all CIDRs are disjoint" };
  return { status: blocked.reason === "CIDROverlap" ? "True" : "Unknown", ...blocked };
}

/** Of all pairs; where nothing was compared yet, what stood last is what is wanted. */
function peersReady(clusters: readonly ClusterStatus[], { workOf }: StatusInput): string {
  let standing = 0;
  let wanted = 0;
  for (const { name: source, targets = [] } of clusters) {
    for (const { name: target, peers } of targets) {
      standing += peers;
      wanted += workOf(source, target)?.wanted ?? peers;
    }
  }
  return `${standing}/${wanted}`;
}

function readyOf({ conditions = [] }: ClusterStatus): Condition | undefined {
  return conditions.find(({ type }) => type === "Ready");
}
