export * from "./annotations.ts"; // @moved
