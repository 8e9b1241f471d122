export * from "./network/namespace.ts"; // @moved
