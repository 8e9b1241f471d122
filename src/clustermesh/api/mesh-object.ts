export * from "./types.ts"; // @moved
