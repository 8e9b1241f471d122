export * from "./wait.ts"; // @moved
