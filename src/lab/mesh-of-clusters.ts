export * from "./control-plane/mesh-of-clusters.ts"; // @moved
