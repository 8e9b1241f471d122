export * from "./configuration.ts"; // @moved
