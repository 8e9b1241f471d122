export * from "./client/failures.ts"; // @moved
