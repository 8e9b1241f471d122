export * from "./links/addresses.ts"; // @moved
