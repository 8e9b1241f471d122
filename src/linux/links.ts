export * from "./links/links.ts"; // @moved
