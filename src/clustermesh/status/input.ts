/** What the controller reports about its connections and writes, for status, Events and metrics. */
import type { ClusterMeshObject } from "../api/types.ts";
import type { MeshPlan, Problem } from "../plan/model.ts";

/** Clusters are identified by their entry names. Times are Unix seconds. */
export interface StatusInput {
  /** Its current status supplies the transition times, and the values that are not known yet. */
  readonly mesh: ClusterMeshObject;
  readonly plan: MeshPlan;
  /** Undefined before the first connection attempt. */
  readonly /*@rename sightOf=connectionOf*/ sightOf: (member: string) => ClusterSight | undefined;
  /** Undefined until the pair's Peers have been compared with this plan. */
  readonly /*@rename workOf=syncStatusOf*/ workOf: (source: string, target: string) => PairWork | undefined;
  readonly now: number;
}

/** The state of the connection to one member cluster. Times are Unix seconds. */
export interface /*@rename ClusterSight=ClusterConnectionStatus*/ ClusterSight {
  /** Whether the Node watch is established. */
  readonly live: boolean;
  /** Undefined if the cluster has never responded. */
  readonly /*@rename heardAt=lastContactAt*/ heardAt?: number | undefined;
  /** For example a missing Secret, an invalid kubeconfig or a timeout. */
  readonly error?: Problem | undefined;
  /** Undefined if the credential does not state it. */
  readonly /*@rename credentialEndsAt=credentialExpiresAt*/ credentialEndsAt?: number | undefined;
  readonly /*@rename credentialSince=credentialIssuedAt*/ credentialSince?: number | undefined;
}

/** The progress of writing one source's Peers to one target. */
export interface /*@rename PairWork=PairSyncStatus*/ PairWork {
  /** The number of desired Peers that exist and are up to date. */
  readonly /*@rename standing=upToDate*/ standing: number;
  readonly /*@rename wanted=desired*/ wanted: number;
  /** The number of Peers whose removal is postponed. */
  readonly heldBack: number;
  /** When the Peers last reached the desired state, in Unix seconds. Undefined if no write was needed. */
  readonly syncedAt?: number | undefined;
  /** The last error, while writes fail. */
  readonly error?: string | undefined;
  readonly conflicts: readonly Problem[];
}
