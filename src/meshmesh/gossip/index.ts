/**
 * Replicates the registry between clusters, on top of the membership in src/gossip. It receives its transport,
 * resolver, clock and randomness, so that the same code runs in the simulation. See docs/reference/meshmesh.md.
 */
export { startGossip } from "./gossip.ts";
export * from "./seed.ts";
export * from "./types.ts";
