export * from "./inspect/convergence.ts"; // @moved
