export * from "./network/relay/relay.ts"; // @moved
