export * from "./network/ipv6.ts"; // @moved
