export * from "./network/nat.ts"; // @moved
