export * from "./control-plane/api-server.ts"; // @moved
