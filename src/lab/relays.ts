export * from "./network/relay/launch.ts"; // @moved
