export * from "./control-plane/join-clusters.ts"; // @moved
