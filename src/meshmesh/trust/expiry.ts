/** When certificates expire, and the warnings about that. */
import type { LocalTls, Problem } from "../model/index.ts";
import { type Certificate, parseCertificates } from "./certificates.ts";
import type { LocalCas } from "./claims.ts";

export interface Expiry {
  readonly certificate: "server" | "remote" | "local" | "ca" | "issued";
  /** The issuer of an `issued` certificate. */
  readonly cluster?: string | undefined;
  /** Unix milliseconds. */
  readonly notAfter: number;
}

export const HOUR = 3_600_000;
export const DAY = 24 * HOUR;

/** A 90-day certificate is renewed with exactly 30 days left. The hour keeps that from raising a warning. */
const WARNING_MS = 30 * DAY - HOUR;

const NAMES = {
  server: "the certificate in clustermesh-apiserver-server-cert",
  remote: "the certificate in clustermesh-apiserver-remote-cert",
  local: "the certificate in clustermesh-apiserver-local-cert",
  ca: "Cilium's CA",
};

/** A chain expires with its first certificate to do so. CAs that are trusted but not in use do not count. */
export function localExpiries(tls: LocalTls, { server, signer, clientIssuers }: LocalCas): Expiry[] {
  const earliest = (certificate: Expiry["certificate"], all: readonly (Certificate | undefined)[]) => {
    const notAfter = Math.min(...all.map((one) => one?.notAfter ?? Number.POSITIVE_INFINITY));
    return Number.isFinite(notAfter) ? [{ certificate, notAfter }] : [];
  };
  return [
    ...earliest("server", parseCertificates(tls.server?.certificate)),
    ...earliest("remote", parseCertificates(tls.remote?.certificate)),
    ...earliest("local", parseCertificates(tls.local?.certificate)),
    ...earliest("ca", [server, signer?.ca, signer?.anchor, ...clientIssuers]),
  ];
}

export function expiryProblems(expiries: readonly Expiry[], now: number): Problem[] {
  return expiries
    .filter(({ notAfter }) => notAfter - now < WARNING_MS)
    .map(({ certificate, cluster, notAfter }) => {
      const expired = notAfter < now;
      const name = certificate === "issued" ? `the certificate issued by ${cluster}` : NAMES[certificate];
      const renew = "Renew it with the method that issued it: Helm, the certgen CronJob or cert-manager.";
      return {
        code: expired ? "certificate-expired" : "certificate-expiring",
        severity: expired ? "error" : "warning",
        ...(cluster !== undefined && { cluster }),
        message: `${name} ${expired ? "expired" : "expires"} at ${new Date(notAfter).toISOString()}`,
        fix: {
          server: renew,
          remote: renew,
          local: renew,
          ca: "Rotate the CA as described in docs/clusters/meshmesh-operation.md.",
          issued: `Check that ${cluster} is reachable, and that its CA is not about to expire.`,
        }[certificate],
      };
    });
}
