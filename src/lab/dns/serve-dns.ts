export * from "../network/dns/index.ts"; // @moved
