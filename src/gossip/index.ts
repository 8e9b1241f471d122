/**
 * Cluster membership and failure detection: SWIM with the Lifeguard extensions, compatible with
 * hashicorp/memberlist. This module is pure: it receives the transport, the clock and randomness.
 */
export { createMembership } from "./membership.ts";
export { sample } from "./sample.ts";
export type * from "./types.ts";
export * from "./wire/index.ts";
