/** Builds the status of a ClusterMesh. */
import type { MeshReason } from "../api/reasons.ts";
import type { ClusterMeshStatus, ClusterStatus, Condition, TargetStatus } from "../api/types.ts";
import type { Blocked } from "../plan/model.ts";
import { clusterStatus } from "./cluster-status.ts";
import { buildCondition, findCondition } from "./conditions.ts";
import type { ConditionState, StatusInput } from "./input.ts";
import { meshServicesCondition } from "./services.ts";

/**
 * In characters of JSON. etcd limits an object to 1.5 MB, including its spec and managed fields. The status
 * of 50 clusters with all their 2,450 pairs has about 250,000.
 */
const MAX_STATUS_SIZE = 800_000;

/** Increasingly drastic ways to shrink a status. Conditions, counts and claimed networks are always kept. */
const REDUCTIONS: readonly ((cluster: ClusterStatus) => ClusterStatus)[] = [
  (cluster) => ({ ...cluster, targets: (cluster.targets ?? []).filter(needsAttention) }),
  ({ targets: _targets, ...cluster }) => cluster,
  ({ targets: _targets, problems: _problems, leaders: _leaders, ...cluster }) => cluster,
];

/**
 * Returns the complete status. If no write is needed, it equals `mesh.status` apart from the order of keys.
 * The result depends on the time, so call this periodically while a cluster is not responding.
 */
export function meshStatus(input: StatusInput): ClusterMeshStatus {
  const { mesh, plan } = input;
  const clusters = (mesh.spec?.clusters ?? []).map((entry) => clusterStatus(entry, input));
  const readyClusters = clusters.filter((cluster) => findCondition(cluster, "Ready")?.status === "True");
  const ready = buildCondition("Ready", meshReadiness(clusters, plan.blocked), mesh.status, input);
  let status: ClusterMeshStatus = {
    clustersReady: `${readyClusters.length}/${clusters.length}`,
    peersReady: peersReady(clusters, input),
    conditions: [
      withOldestGeneration(ready, clusters),
      buildCondition("NetworksOverlap", overlapState(plan.blocked), mesh.status, input),
      ...meshServicesCondition(clusters, input),
    ],
    clusters,
  };
  for (const reduce of REDUCTIONS) {
    if (JSON.stringify(status).length <= MAX_STATUS_SIZE) break;
    status = { ...status, clusters: clusters.map(reduce) };
  }
  return status;
}

function meshReadiness(clusters: readonly ClusterStatus[], blocked: Blocked | undefined): ConditionState {
  if (blocked?.reason === "CIDROverlap") {
    return { status: "False", reason: "NetworksOverlap", message: "CIDR overlap detected across meshes" };
  }
  if (blocked !== undefined) return { status: "False", ...blocked };
  const unready = clusters.flatMap((cluster) => {
    const ready = findCondition(cluster, "Ready");
    return ready === undefined || ready.status === "True" ? [] : [{ name: cluster.name, ready }];
  });
  // NoOtherCluster is a consequence of the other clusters' problems, so report one of those if possible.
  const first = unready.find(({ ready }) => ready.reason !== "NoOtherCluster") ?? unready[0];
  if (first === undefined) {
    return { status: "True", reason: "Reconciled", message: "all clusters reconciled successfully" };
  }
  const others = unready.length > 1 ? ` (and ${unready.length - 1} more of ${clusters.length} clusters)` : "";
  const message = `${first.name}: ${first.ready.message}${others}`;
  return { status: "False", reason: first.ready.reason as MeshReason, message };
}

/**
 * Clusters stay ready while a new generation is applied, which must not satisfy a wait for that generation.
 */
function withOldestGeneration(ready: Condition, clusters: readonly ClusterStatus[]): Condition {
  if (ready.status !== "True" || ready.observedGeneration === undefined) return ready;
  const generations = clusters.map((cluster) => findCondition(cluster, "Ready")?.observedGeneration ?? 0);
  return { ...ready, observedGeneration: Math.min(ready.observedGeneration, ...generations) };
}

function overlapState(blocked: Blocked | undefined): ConditionState {
  if (blocked !== undefined)
    return { status: blocked.reason === "CIDROverlap" ? "True" : "Unknown", ...blocked };
  return { status: "False", reason: "NoOverlap", message: "all CIDRs are disjoint" };
}

/** A pair that has not been compared yet counts as up to date with its last known number of Peers. */
function peersReady(clusters: readonly ClusterStatus[], input: StatusInput): string {
  let upToDate = 0;
  let desired = 0;
  for (const { name: source, targets = [] } of clusters) {
    for (const { name: target, peers } of targets) {
      upToDate += peers;
      desired += input.syncStatusOf(source, target)?.desired ?? peers;
    }
  }
  return `${upToDate}/${desired}`;
}

function needsAttention({ held, error }: TargetStatus): boolean {
  return held !== undefined || error !== undefined;
}
