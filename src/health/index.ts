/** Node liveness: decides from check-ins which nodes are alive. Pure; callers pass in the time. */
export * from "./agent-tracker.ts";
export * from "./clock-skew.ts";
export * from "./cluster-tracker.ts";
export * from "./liveness.ts";
