export * from "../status/index.ts"; // @moved
