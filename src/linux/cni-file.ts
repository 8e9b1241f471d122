export * from "./cni/config-file.ts"; // @moved
