export * from "./testing/fake-cluster.test-kit.ts"; // @moved
