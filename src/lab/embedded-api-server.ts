export * from "./control-plane/fake/launch.ts"; // @moved
