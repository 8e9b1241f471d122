export * from "./network/relay/index.ts"; // @moved
