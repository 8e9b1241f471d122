/** What the controller knows of its own work, for status, conditions, events and metrics. */
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import type { MeshPlan, Problem } from "../plan/model.ts";

/** What `meshStatus` makes a status of. Names are those of entries. */
export interface StatusInput {
  /** With the status that was written last: times of transitions, and what is not known anew yet, are taken from it. */
  readonly mesh: ClusterMeshObject;
  readonly plan: MeshPlan;
  /** Undefined: nothing was tried yet. */
  readonly sightOf: (member: string) => ClusterSight | undefined;
  /** Undefined: what stands of `source` in `target` was not compared with this plan yet. */
  readonly workOf: (source: string, target: string) => PairWork | undefined;
  /** Unix seconds. */
  readonly now: number;
}

/** How one member cluster is reached. */
export interface ClusterSight {
  /** Whether its nodes are watched right now. */
  readonly live: boolean;
  /** Unix seconds; undefined: never. */
  readonly heardAt?: number | undefined;
  /** Why not: no Secret, a kubeconfig that cannot be used, no answer. */
  readonly error?: Problem | undefined;
  /** Unix seconds at which its credential ends, where that can be told. */
  readonly credentialEndsAt?: number | undefined;
  /** Unix seconds at which it began; with it, status warns in time of one that nobody renews. */
  readonly credentialSince?: number | undefined;
}

/** What was done in one target for one source. */
export interface PairWork {
  /** Peers that stand there as wanted. */
  readonly standing: number;
  readonly wanted: number;
  readonly heldBack: number;
  /** Unix seconds at which all that is wanted last came to stand there after a change; undefined: it did before this controller ran. */
  readonly syncedAt?: number | undefined;
  /** What failed last; undefined while nothing fails. */
  readonly error?: string | undefined;
  readonly conflicts: readonly Problem[];
}
