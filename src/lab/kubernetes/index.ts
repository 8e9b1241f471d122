export * from "../control-plane/real/index.ts"; // @moved
