export * from "./terminal/diagram.ts"; // @moved
