/** The multi-cluster Services of one cluster. */
export * from "./read.ts";
export * from "./summary.ts";
