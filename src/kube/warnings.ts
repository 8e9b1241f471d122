export * from "./client/transport.ts"; // @moved
