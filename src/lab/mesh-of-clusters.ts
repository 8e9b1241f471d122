export * from "./control-plane/objects.ts"; // @moved
