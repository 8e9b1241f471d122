/**
 * The validating admission webhook for Peers and ClusterMeshes.
 *
 * - It has no validation rules of its own. It rejects what the agents and the controller would ignore.
 * - An object that is already invalid can be updated, as long as the update adds no new error.
 * - It issues and renews its own certificate, and publishes a new CA before it serves with it.
 * - It is optional. While it is down, objects are admitted unchecked, and the agents report their errors.
 */

export { PEER_REVIEWERS } from "./admission/peer-reviewer.ts";
export type { Finding, Reviewers } from "./admission/review.ts";
export * from "./options.ts";
export { runWebhook } from "./run.ts";
