/** Requests to the agents, and operations on their DaemonSet. */
export * from "./blocked.ts";
export * from "./client.ts";
export * from "./daemon-set.ts";
export * from "./pods.ts";
