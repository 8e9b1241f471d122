export * from "./hosts/daemon.ts"; // @moved
