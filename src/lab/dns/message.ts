export * from "../network/dns/message.ts"; // @moved
