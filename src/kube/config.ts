export * from "./config/load.ts"; // @moved
