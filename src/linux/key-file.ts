export * from "./wireguard/key-file.ts"; // @moved
