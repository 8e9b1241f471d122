export * from "./report-schema.ts"; // @moved
