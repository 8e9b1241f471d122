export * from "./cache/fake-list-watch.test-kit.ts"; // @moved
