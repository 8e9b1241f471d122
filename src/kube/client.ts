export * from "./client/client.ts"; // @moved
