/**
 * JSON logs, Prometheus metrics, and an HTTP server for metrics and health probes.
 *
 * - Logging and updating a metric never throw, whatever their input and the state of the output.
 * - Secret keys and raw bytes are never printed.
 * - The size of a log line, the number of tracked problems and the label sets of a metric are bounded.
 */

export * from "./http.ts";
export * from "./log/logger.ts";
export * from "./log/warn-once.ts";
export * from "./metrics/process.ts";
export * from "./metrics/registry.ts";
