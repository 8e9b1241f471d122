/** Sets the gauges to what is true at the moment somebody asks. */
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { type ClustersPlan, meshIdOf, type PairPlan } from "../plan/index.ts";
import { credentialProblems } from "../status/index.ts";
import type { Clusters } from "./clusters.ts";
import type { ControllerMetrics } from "./metrics.ts";
import type { Pairs } from "./pairs.ts";

export interface Measured {
  readonly meshes: Iterable<ClusterMeshObject>;
  readonly plan: ClustersPlan;
  readonly clusters: Clusters;
  readonly pairs: Pairs;
  /** Seconds since the epoch. */
  readonly now: number;
}

export function fillMetrics(metrics: ControllerMetrics, measured: Measured): void {
  fillPairs(metrics, measured);
  fillSkipped(metrics, measured.plan);
  metrics.reachable.clear();
  metrics.credentialEnds.clear();
  metrics.credentialEndsSoon.clear();
  for (const [cluster, { sight }] of measured.clusters.members) {
    metrics.reachable.set(sight.live ? 1 : 0, { cluster });
    if (sight.credentialEndsAt === undefined) continue;
    metrics.credentialEnds.set(sight.credentialEndsAt, { cluster });
    metrics.credentialEndsSoon.set(credentialProblems(sight, measured.now).length, { cluster });
  }
}

function fillPairs(metrics: ControllerMetrics, { meshes, plan, pairs }: Measured): void {
  const gauges = [metrics.peersWanted, metrics.peersStanding, metrics.peersHeldBack, metrics.conflicts];
  for (const gauge of [...gauges, metrics.failing, metrics.behind]) gauge.clear();
  for (const mesh of meshes) {
    const id = meshIdOf(mesh);
    for (const { name: source, targets } of plan.meshes.get(id)?.members ?? []) {
      for (const { name: target, cluster } of plan.meshes.get(id)?.members ?? []) {
        const pair = pairs.get(mesh.metadata.uid ?? "", source, cluster);
        if (pair === undefined) continue;
        const labels = { mesh: id, source, target };
        metrics.behind.set(pair.behind, labels);
        if (pair.work === undefined) continue;
        const { wanted, standing, heldBack, conflicts, error } = pair.work;
        metrics.peersWanted.set(wanted, labels);
        metrics.peersStanding.set(standing, labels);
        metrics.peersHeldBack.set(heldBack, labels);
        // Names that others have show when Peers are compared; keys and pairs of clusters that others have, in the plan already.
        metrics.conflicts.set(conflicts.length + plannedConflicts(targets.get(target)), labels);
        metrics.failing.set(error === undefined ? 0 : 1, labels);
      }
    }
  }
}

function plannedConflicts(plan: PairPlan | undefined): number {
  const found = (plan?.problems ?? []).filter(({ reason }) => reason === "Conflict");
  return found.reduce((sum, { count = 1 }) => sum + count, 0);
}

function fillSkipped({ skipped }: ControllerMetrics, plan: ClustersPlan): void {
  skipped.clear();
  for (const [mesh, { members }] of plan.meshes) {
    for (const { name: cluster, exported } of members) {
      const counts = new Map<string, number>();
      for (const { reason } of exported?.skipped ?? []) counts.set(reason, (counts.get(reason) ?? 0) + 1);
      for (const [reason, count] of counts) skipped.set(count, { mesh, cluster, reason });
    }
  }
}
