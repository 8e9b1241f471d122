export * from "./client/body.ts"; // @moved
