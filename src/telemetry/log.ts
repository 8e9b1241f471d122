export * from "./log/logger.ts"; // @moved
