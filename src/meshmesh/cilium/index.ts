/**
 * Reads Cilium's objects and writes its ClusterMesh configuration. The decisions are in plan/. Objects are read
 * by name, are never created, and may be shared with other writers.
 */
export { applyCilium } from "./apply.ts";
export {
  type Change,
  type CiliumPlan,
  type CiliumSnapshot,
  type ClusterDescription,
  describeCluster,
  planCilium,
} from "./plan/index.ts";
export { type CiliumWatch, readCilium, watchAddress, watchCilium } from "./read.ts";
