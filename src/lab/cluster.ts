export * from "./control-plane/cluster.ts"; // @moved
