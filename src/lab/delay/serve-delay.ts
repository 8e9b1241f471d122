export * from "../network/delay/index.ts"; // @moved
