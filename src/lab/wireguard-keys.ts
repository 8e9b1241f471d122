export * from "./hosts/peers/wireguard-keys.ts"; // @moved
