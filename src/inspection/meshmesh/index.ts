/** An installation of `kg meshmesh`: its status, its diagnosis and its gossip keys. */
export * from "./diagnosis.ts";
export * from "./evidence.ts";
export * from "./installation.ts";
export * from "./keyring.ts";
