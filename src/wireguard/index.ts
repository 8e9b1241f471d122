/**
 * WireGuard keys, endpoints, device state, configuration files and device diffs. This module is pure: callers
 * supply the time and derive public keys.
 */

export * from "./config-file.ts";
export * from "./device.ts";
export * from "./diff.ts";
export * from "./endpoint.ts";
export * from "./key.ts";
export * from "./model.ts";
