export * from "./status/metrics.ts"; // @moved
