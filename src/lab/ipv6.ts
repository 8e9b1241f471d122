export * from "./network/internet.ts"; // @moved
