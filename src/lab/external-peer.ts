export * from "./hosts/peers/tunnel.ts"; // @moved
