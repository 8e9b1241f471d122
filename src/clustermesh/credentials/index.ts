export * from "../sources/kubernetes/credentials.ts"; // @moved
