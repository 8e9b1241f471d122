export * from "./control-plane/fake/serve-api.ts"; // @moved
