export * from "./two-locations.ts"; // @moved
