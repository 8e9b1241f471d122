export * from "../network/dns/responder.ts"; // @moved
