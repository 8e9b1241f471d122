/** The status that an agent publishes after each reconcile. Pure. */
export * from "./agent-status.ts";
export * from "./changes.ts";
export * from "./problems.ts";
