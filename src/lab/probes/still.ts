export * from "./convergence.ts"; // @moved
