export * from "./testing/harness.test-kit.ts"; // @moved
