export * from "./control-plane/fake/index.ts"; // @moved
