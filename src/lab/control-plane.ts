export * from "./control-plane/control-plane.ts"; // @moved
