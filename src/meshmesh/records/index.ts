/**
 * Signed cluster records: their format, which version wins, who is admitted, and tombstones. Pure.
 * docs/reference/meshmesh.md describes the rules.
 */
export { parseAllowList } from "./allow-list.ts";
export { createRegistry } from "./registry.ts";
export { type Identity, loadIdentity, openMessage, signMessage } from "./signing.ts";
export type * from "./types.ts";
