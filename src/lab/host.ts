export * from "./hosts/host.ts"; // @moved
