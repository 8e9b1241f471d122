/** Events of a ClusterMesh: what `kubectl describe` tells of a change, once. */
import type { ClusterMeshObject, ClusterMeshStatus, ClusterStatus, Condition } from "../api/mesh-object.ts";
import { CLUSTER_MESH_GROUP, CLUSTER_MESH_VERSION } from "../api/names.ts";
import { BLOCK_REASONS, NODE_REASONS } from "../api/reasons.ts";

/** As events.k8s.io has it. */
export interface MeshEvent {
  readonly regarding: {
    readonly apiVersion: string;
    readonly kind: string;
    readonly name: string;
    readonly namespace?: string | undefined;
    readonly uid?: string | undefined;
  };
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  /** What the controller was doing. `SkipNodePeering` is the old operator's (clustermesh-operator.md §5.3). */
  readonly action: "SkipNodePeering" | "PlanPeers" | "Reconcile";
  readonly message: string;
}

type Told = Omit<MeshEvent, "regarding">;

/**
 * What follows from a status that is written in place of `mesh.status`: a mesh that waits, or is ready again, clusters that are no longer ready, and
 * what is newly left out. Nothing follows from two equal ones, so nothing is repeated.
 */
export function meshEvents(mesh: ClusterMeshObject, after: ClusterMeshStatus): MeshEvent[] {
  const { name, namespace, uid } = mesh.metadata;
  const apiVersion = `${CLUSTER_MESH_GROUP}/${CLUSTER_MESH_VERSION}`;
  const regarding = { apiVersion, kind: "ClusterMesh", name, namespace, uid };
  const before = new Map((mesh.status?.clusters ?? []).map((cluster) => [cluster.name, cluster]));
  const told = [
    ...meshChanges(mesh.status, after),
    ...(after.clusters ?? []).flatMap((cluster) => {
      const ready = readyChanges(before.get(cluster.name), cluster);
      const problems = newProblems(before.get(cluster.name), cluster);
      return [...ready, ...problems.filter(({ reason }) => reason !== ready[0]?.reason)];
    }),
  ];
  return told.map((event) => ({ regarding, ...event }));
}

function meshChanges(before: ClusterMeshStatus | undefined, after: ClusterMeshStatus): Told[] {
  const ready = conditionOf(after, "Ready");
  // The reason and words of an overlap stand in the condition of that name.
  const overlap = conditionOf(after, "NetworksOverlap");
  const said = ready?.reason === "NetworksOverlap" ? overlap : ready;
  const saidBefore = conditionOf(before, said?.type ?? "");
  if (said === undefined || (said.status === saidBefore?.status && said.reason === saidBefore.reason))
    return [];
  const { reason, message } = said;
  if (reason in BLOCK_REASONS) return [{ type: "Warning", reason, action: "Reconcile", message }];
  return said.status === "True" ? [{ type: "Normal", reason, action: "Reconcile", message }] : [];
}

function readyChanges(before: ClusterStatus | undefined, after: ClusterStatus): Told[] {
  const ready = conditionOf(after, "Ready");
  if (ready === undefined || ready.status === "True" || QUIET.has(ready.reason)) return [];
  if (conditionOf(before, "Ready")?.reason === ready.reason) return [];
  const message = `cluster ${after.name}: ${ready.message}`;
  return [{ type: "Warning", reason: ready.reason, action: "Reconcile", message }];
}

/** What is on its way, and what is told of the whole mesh. */
const QUIET: ReadonlySet<string> = new Set([
  ...["NotCheckedYet", "WritingPeers", "RemovingPeers"],
  ...Object.keys(BLOCK_REASONS),
]);

/** One for each reason that more fall under than before, not one for each node. */
function newProblems(before: ClusterStatus | undefined, after: ClusterStatus): Told[] {
  const counts = new Map((before?.problems ?? []).map(({ reason, count }) => [reason, count]));
  return (after.problems ?? []).flatMap(({ reason, count, message }): Told[] => {
    if (count <= (counts.get(reason) ?? 0)) return [];
    const action = reason in NODE_REASONS ? "SkipNodePeering" : "PlanPeers";
    const others = count > 1 ? ` (and ${count - 1} more)` : "";
    return [{ type: "Warning", reason, action, message: `cluster ${after.name}: ${message}${others}` }];
  });
}

function conditionOf(
  status: { readonly conditions?: readonly Condition[] | undefined } | undefined,
  type: string,
): Condition | undefined {
  return status?.conditions?.find((condition) => condition.type === type);
}
