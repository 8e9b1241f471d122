export * from "./lab-operations.ts"; // @moved
