/**
 * A small Kubernetes client with a reflector, leader election and an Event recorder. It knows nothing about
 * the mesh.
 *
 * - Credentials are read for each request, so rotation needs no restart. They never appear in an error.
 * - Every request has a timeout and accepts an AbortSignal.
 * - A reflector never mistakes a broken connection or a partial list for a deletion, and it detects
 *   deletions that happened while it was disconnected. It retries every failure, with full jitter.
 */

export { createReflector } from "./cache/reflector.ts";
export * from "./cache/reflector-options.ts";
export type { Change } from "./cache/store.ts";
export * from "./cache/write-through.ts";
export * from "./client/client.ts";
export * from "./client/options.ts";
export { privateRoot } from "./client/private-root.ts";
export { loadAgentConfig } from "./config/agent-config.ts";
export type { ClusterConfig, Credentials } from "./config/cluster-config.ts";
export { withToken } from "./config/kubeconfig.ts";
export { type CredentialLifetime, credentialLifetime } from "./config/lifetime.ts";
export { loadClusterConfig, parseClusterConfig } from "./config/load.ts";
export * from "./crd.ts";
export * from "./election/elector.ts";
export * from "./errors.ts";
export * from "./events/recorder.ts";
export type { ObjectWarning } from "./events/warning.ts";
export { EventWriter, type Transition } from "./events/writer.ts";
export * from "./json.ts";
export * from "./objects.ts";
export * from "./resources.ts";
export { ApiRetryPolicy, DENIALS_UNTIL_MISSING_PERMISSION } from "./retry.ts";
