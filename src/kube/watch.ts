export * from "./client/watch.ts"; // @moved
