export * from "./admission/review.ts"; // @moved
