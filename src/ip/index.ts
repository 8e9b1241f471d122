/**
 * IPv4 and IPv6 addresses, prefixes, prefix sets and a prefix index. This module is pure.
 *
 * Parsers return `undefined` for invalid or ambiguous text and never throw. Every value has one canonical
 * text, which can be compared and used as a key. Every order is total and the same on all hosts.
 */
export * from "./address.ts";
export * from "./classes.ts";
export * from "./prefix.ts";
export * from "./prefix-index.ts";
export * from "./prefix-set.ts";
