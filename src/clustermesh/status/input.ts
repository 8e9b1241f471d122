/** What the controller reports about its connections and writes, for status, Events and metrics. */

import type { MeshReason } from "../api/reasons.ts";
import type { ClusterMeshObject, Condition } from "../api/types.ts";
import type { MeshPlan, Problem } from "../plan/model.ts";

/** Clusters are identified by their entry names. Times are Unix seconds. */
export interface StatusInput {
  /** Its current status supplies the transition times, and the values that are not known yet. */
  readonly mesh: ClusterMeshObject;
  readonly plan: MeshPlan;
  /** Undefined before the first connection attempt. */
  readonly connectionOf: (member: string) => ClusterConnectionStatus | undefined;
  /** Undefined until the pair's Peers have been compared with this plan. */
  readonly syncStatusOf: (source: string, target: string) => PairSyncStatus | undefined;
  /** The state of each member's `ServicesReady` condition. Undefined for a mesh without Services. */
  readonly services?: ReadonlyMap<string, ConditionState> | undefined;
  readonly now: number;
}

export interface ConditionState {
  readonly status: Condition["status"];
  readonly reason: MeshReason;
  readonly message: string;
}

/** The state of the connection to one member cluster. Times are Unix seconds. */
export interface ClusterConnectionStatus {
  /** Whether the Node watch is established. */
  readonly live: boolean;
  /** Undefined if the cluster has never responded. */
  readonly lastContactAt?: number | undefined;
  /** For example a missing Secret, an invalid kubeconfig or a timeout. */
  readonly error?: Problem | undefined;
  /** Undefined if the credential does not state it. */
  readonly credentialExpiresAt?: number | undefined;
  readonly credentialIssuedAt?: number | undefined;
}

/** The progress of writing one source's Peers to one target. */
export interface PairSyncStatus {
  /** The number of desired Peers that exist and are up to date. */
  readonly upToDate: number;
  readonly desired: number;
  /** The number of Peers whose removal is postponed. */
  readonly heldBack: number;
  /** When the Peers last reached the desired state, in Unix seconds. Undefined if no write was needed. */
  readonly syncedAt?: number | undefined;
  /** The last error, while writes fail. */
  readonly error?: string | undefined;
  readonly conflicts: readonly Problem[];
}
