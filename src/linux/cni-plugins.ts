export * from "./cni/plugins.ts"; // @moved
