/**
 * clustermesh: many clusters, one network. From ClusterMesh objects and the nodes of all their clusters to the Peers that each cluster must hold,
 * and a controller that makes it so.
 *
 * Promises: a cluster that is away or wrong harms only its own pairs; nothing is deleted that another owns; what stands is never emptied by one
 * bad look; status says what was written, what was left out and why. `plan/` is pure: it decides, the controller reads and writes.
 */

export * from "./api/crd.ts";
export * from "./api/mesh-object.ts";
export * from "./api/names.ts";
export * from "./api/reasons.ts";
export { runClusterMesh } from "./controller/run.ts";
export * from "./credentials/index.ts";
export * from "./join/index.ts";
export * from "./plan/index.ts";
export * from "./plan/preview.ts";
