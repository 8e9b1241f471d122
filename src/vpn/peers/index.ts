/** Peers for clients: their addresses, their registration and their configuration files. */
export * from "./access.ts";
export * from "./addresses.ts";
export * from "./client-config.ts";
export * from "./cluster-dns.ts";
export * from "./register.ts";
export * from "./static-configs.ts";
export * from "./summary.ts";
