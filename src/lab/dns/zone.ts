export * from "../network/dns/zone.ts"; // @moved
