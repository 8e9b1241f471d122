export * from "./admission/peer-reviewer.ts"; // @moved
