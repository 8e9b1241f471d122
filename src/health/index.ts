/** Decides from check-ins which nodes are alive, and from traffic which paths are. Pure; callers pass in the time. */
export * from "./agent-tracker.ts";
export * from "./clock-skew.ts";
export * from "./cluster-tracker.ts";
export * from "./detours.ts";
export * from "./failover/failover.ts";
export * from "./failover/gateway-port.ts";
export * from "./failover/types.ts";
export * from "./late-agents.ts";
export * from "./liveness.ts";
export * from "./path-tracker.ts";
export * from "./tunnel-records.ts";
