export * from "./certificate/issue.ts"; // @moved
