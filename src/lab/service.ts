export * from "./hosts/service.ts"; // @moved
