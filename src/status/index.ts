/** The status that an agent publishes after each reconcile. Pure. */
export * from "./agent-status.ts";
export * from "./broken-paths.ts";
export * from "./changes.ts";
export { listOf } from "./doctor/findings.ts";
export * from "./failover-status.ts";
export * from "./live-status.ts";
export * from "./probe-report.ts";
export * from "./problems.ts";
export * from "./relayed-tunnels.ts";
export { areBothBehindNat } from "./tunnel-loss.ts";
