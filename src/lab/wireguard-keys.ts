export * from "./hosts/peers/configuration.ts"; // @moved
