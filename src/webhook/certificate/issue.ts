/** Issues the webhook's certificate, and decides when to renew it and which CAs belong in the caBundle. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createAuthority, type KeyPair } from "../../pki/index.ts";

/** Long enough for a cluster that is off for a month, and short enough to limit a leaked key's use. */
const LIFETIME_MS = 90 * 86_400_000;

/** `ub-common-name` in RFC 5280. */
const MAX_COMMON_NAME_LENGTH = 64;

/** Renewal makes at most two CAs overlap. The other entries allow for earlier installations. */
const MAX_AUTHORITIES = 4;

/** Renewing with this fraction of the lifetime left gives an operator time to fix a failing renewal. */
const RENEW_AT_FRACTION_LEFT = 1 / 3;

/** A serving certificate, its key and the CA that signed it, in PEM. */
export interface IssuedCertificate extends KeyPair {
  readonly authority: string;
}

/**
 * Creates a CA that signs one certificate for the hosts. The CA's key is then discarded, so it cannot be used
 * to sign anything else that API servers would trust.
 * @param now Unix milliseconds
 */
export async function issueCertificate(
  hosts: readonly string[],
  now = Date.now(),
): Promise<IssuedCertificate> {
  const commonName = (role: string) => `${role} ${hosts[0]}`.slice(0, MAX_COMMON_NAME_LENGTH);
  const validity = { notBefore: new Date(now), notAfter: new Date(now + LIFETIME_MS) };
  const authority = await createAuthority({ commonName: commonName("authority"), validity });
  const pair = await authority.issue({ commonName: commonName("webhook"), usages: ["serverAuth"], hosts });
  return { ...pair, authority: authority.certificate };
}

/** Parses a PEM bundle and skips invalid entries. */
export function parseBundle(text: string): X509Certificate[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  return blocks.flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      return [];
    }
  });
}

/**
 * Adds a CA to the front of a bundle and drops expired ones. Unexpired CAs stay, because a replica may still
 * serve a certificate that they signed. Returns the same text if nothing needs to change.
 * @param now Unix milliseconds
 */
export function withAuthority(bundle: string, authority: string, now: number): string {
  const [added] = parseBundle(authority);
  if (added === undefined) return bundle;
  const existing = parseBundle(bundle);
  const unexpired = existing.filter((entry) => Date.parse(entry.validTo) > now);
  const isPresent = unexpired.some((entry) => entry.fingerprint256 === added.fingerprint256);
  if (isPresent && unexpired.length === existing.length && existing.length <= MAX_AUTHORITIES) return bundle;
  const others = unexpired.filter((entry) => entry.fingerprint256 !== added.fingerprint256);
  return [added, ...others]
    .slice(0, MAX_AUTHORITIES)
    .map((entry) => entry.toString())
    .join("");
}

/** Returns undefined if the certificate does not need renewal. @param now Unix milliseconds */
export function renewalReason(
  pair: IssuedCertificate,
  hosts: readonly string[],
  now: number,
): string | undefined {
  if (pair.certificate === "") return "the Secret has no certificate";
  const [certificate] = parseBundle(pair.certificate);
  const [authority] = parseBundle(pair.authority);
  if (certificate === undefined || authority === undefined)
    return "the certificate or its CA cannot be parsed";
  if (!certificate.verify(authority.publicKey)) return "the certificate is not signed by its CA";
  if (!hasKey(certificate, pair.key)) return "the key does not match the certificate";
  const missing = hosts.find((host) => certificate.checkHost(host) === undefined);
  if (missing !== undefined) return `the certificate is not valid for ${missing}`;
  const [from, to] = [Date.parse(certificate.validFrom), Date.parse(certificate.validTo)];
  return to - now < (to - from) * RENEW_AT_FRACTION_LEFT
    ? `the certificate expires at ${new Date(to).toISOString()}`
    : undefined;
}

function hasKey(certificate: X509Certificate, key: string): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(key));
  } catch {
    return false;
  }
}

/** Unix seconds, or NaN if the certificate cannot be parsed. */
export function expiryTime(certificate: string): number {
  const [first] = parseBundle(certificate);
  return first === undefined ? Number.NaN : Date.parse(first.validTo) / 1000;
}
