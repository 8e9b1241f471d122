export * from "./host/resolver.ts"; // @moved
