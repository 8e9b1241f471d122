/**
 * kube: a lean client of one Kubernetes API server.
 *
 * Promises: credentials are read anew for each request, so rotated tokens and certificates just work; they are in no error and no printed
 * object. Every wait is bounded and takes an AbortSignal. A reflector never takes a broken connection or a partial list for a removal,
 * notices what was deleted while nobody watched, and goes on by itself after whatever failure, with full jitter. What is kept of an object
 * is what its projection returns. Every error says what was tried, why it failed and what to do. Objects are as the server sent them: this
 * room decides nothing about the mesh.
 */

export * from "./call-options.ts";
export * from "./client.ts";
export * from "./cluster-config.ts";
export { conditionsSchema } from "./conditions-schema.ts";
export { loadClusterConfig, parseClusterConfig, thisTerminal } from "./config.ts";
export * from "./definition.ts";
export * from "./elector.ts";
export * from "./errors.ts";
export * from "./event-keeper.ts";
export type { WantedEvent } from "./event-text.ts";
export { type Fields, fieldsOf } from "./fields.ts";
export { fileReason } from "./file-reason.ts";
export type { Change } from "./kept.ts";
export * from "./objects.ts";
export * from "./reflector.ts";
export * from "./reflector-options.ts";
export * from "./resources.ts";
export { REFUSALS_THAT_COUNT, Retries } from "./retries.ts";
export { sameValue } from "./same-value.ts";
export { isOlderVersion } from "./version-order.ts";
