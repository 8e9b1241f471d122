export * from "./inspect/leaks.ts"; // @moved
