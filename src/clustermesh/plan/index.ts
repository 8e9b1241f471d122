/**
 * The ClusterMesh planner. It computes the Peers that each cluster needs for each other member of a mesh, and
 * compares them with the Peers that exist.
 *
 * The stages are `spec/` (parse the ClusterMesh objects), `export/` (what each source cluster announces),
 * `conflicts/` (what a target cluster must not receive) and `peers/` (desired Peers and their diff).
 *
 * The planner is pure, and the order of its input does not matter. An invalid node, cluster or mesh affects
 * only itself and is reported with a reason.
 */
export { truncateNode } from "./export/node-limits.ts";
export * from "./model.ts";
export * from "./peers/diff.ts";
export * from "./peers/failover.ts";
export {
  createPeerInterner,
  haveSameClaims,
  parseObservedPeer,
  type RawPeer,
  repairPatch,
} from "./peers/manifest.ts";
export { createOrphanCheck, type ShrinkGuard } from "./peers/removal.ts";
export * from "./plan.ts";
export { clusterIdOf, mayMatchEntry, meshIdOf, namespaceOf } from "./spec/identity.ts";
export { confirmedRemovals } from "./spec/parse.ts";
