export * from "./inspect/parse.ts"; // @moved
