/**
 * Computes the status of a ClusterMesh, and the Events for a change of status.
 *
 * The functions are pure, so equal inputs give an identical status and it is written only when it changes.
 * Fields that have not been observed yet keep their previous values. Counts refer to existing Peers, not to
 * desired ones. The size of a status is bounded.
 */
export { type MeshEvent, meshEvents } from "./events.ts";
export * from "./input.ts";
export { meshStatus } from "./mesh-status.ts";
export { credentialProblems } from "./readiness.ts";
