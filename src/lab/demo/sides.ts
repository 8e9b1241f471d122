export * from "./cluster-ends.ts"; // @moved
