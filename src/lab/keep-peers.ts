export * from "./hosts/peers/keep-peers.ts"; // @moved
