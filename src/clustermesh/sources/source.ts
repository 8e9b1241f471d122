import type { Address } from "../../ip/index.ts";
import type { NodeObject } from "../../mesh/index.ts";
import type { ClusterView } from "../plan/index.ts";

/** The part of a `ClusterView` that does not depend on Peers or on other clusters. */
export type SourceSnapshot = Omit<ClusterView, "foreignKeys" | "sharedKeys" | "servers">;

/**
 * What the planner reads from one cluster. Values keep their identity while their content is unchanged, so
 * that the planner can reuse its earlier results.
 */
export interface ClusterSource {
  /** Undefined before the first complete list. */
  readonly nodes: readonly NodeObject[] | undefined;
  /** Whether the nodes are being watched now. Otherwise `nodes` may be out of date. */
  readonly isLive: boolean;
  /** Monotonic time of the last complete list of nodes, in milliseconds. 0 before the first. */
  readonly listedAt: number;
  /** The addresses of the cluster's API server. Empty until its name has been resolved. */
  readonly apiServer: readonly Address[];
  /** Undefined until everything that the planner needs has been read. */
  snapshot(): SourceSnapshot | undefined;
  /** Lists the nodes again, to confirm that missing nodes are really gone. */
  relist(): void;
}
