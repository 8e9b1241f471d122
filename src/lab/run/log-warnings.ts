export * from "./inspect/problems.ts"; // @moved
