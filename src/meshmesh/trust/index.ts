/**
 * Decides which TLS credentials Cilium uses for each other cluster: its own common files if the CAs are shared, or
 * a certificate that the other cluster signs on request. See docs/reference/meshmesh.md.
 */
export { trustClaims } from "./claims.ts";
export { chooseCredentials } from "./credentials.ts";
export type { IssuedCertificate } from "./signer.ts";
export { createTrust, type Trust, type TrustResult } from "./trust.ts";
