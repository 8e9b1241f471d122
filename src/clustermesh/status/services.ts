/** Builds the `ServicesReady` conditions. They are independent of `Ready`, which covers only Peers. */
import type { ClusterStatus, Condition } from "../api/types.ts";
import { buildCondition, findCondition } from "./conditions.ts";
import type { ConditionState, StatusInput } from "./input.ts";

export const SERVICES_READY = "ServicesReady";

/** Empty without Services. After a restart, the previous condition is kept until the cluster has been checked. */
export function clusterServicesCondition(
  name: string,
  previous: ClusterStatus | undefined,
  input: StatusInput,
): Condition[] {
  const state = input.services?.get(name);
  if (state === undefined) return [];
  const last = findCondition(previous, SERVICES_READY);
  const isKept = state.status === "Unknown" && last?.observedGeneration === input.mesh.metadata.generation;
  return [isKept && last !== undefined ? last : buildCondition(SERVICES_READY, state, previous, input)];
}

/** Reports the first cluster with a problem. Empty if no cluster has the condition. */
export function meshServicesCondition(clusters: readonly ClusterStatus[], input: StatusInput): Condition[] {
  const states = clusters.flatMap((cluster) => {
    const condition = findCondition(cluster, SERVICES_READY);
    return condition === undefined
      ? []
      : [{ ...condition, message: `${cluster.name}: ${condition.message}` }];
  });
  if (states.length === 0) return [];
  const failed = states.filter(({ status }) => status === "False");
  const { status, reason, message } = failed[0] ??
    states.find(({ status }) => status === "Unknown") ?? {
      status: "True",
      reason: "ServicesSynced",
      message: "the exports and imports of all clusters are up to date",
    };
  const others = failed.length > 1 ? ` (and ${failed.length - 1} more of ${clusters.length} clusters)` : "";
  const state = { status, reason, message: message + others } as ConditionState;
  return [buildCondition(SERVICES_READY, state, input.mesh.status, input)];
}
