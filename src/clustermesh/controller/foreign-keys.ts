export * from "../sync/ownership.ts"; // @moved
