/** Decides what this cluster publishes and what Cilium's objects should hold, from a snapshot of them. Pure. */
export * from "./describe.ts";
export { nameToResolve, serviceAddress, sortedIps, usesNodePort } from "./endpoint.ts";
export { detectInstallation, findBundles } from "./installation.ts";
export * from "./plan.ts";
export * from "./snapshot.ts";
export { USERS_KEY } from "./users.ts";
export { type Change, isWorkload, type Write } from "./writes.ts";
