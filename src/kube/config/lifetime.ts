/** When a token or client certificate expires. */
import { X509Certificate } from "node:crypto";
import { type Fields, fieldsOf } from "../json.ts";
import type { ClusterConfig } from "./cluster-config.ts";

/** Times are Unix seconds, and undefined if the credential does not state them. */
export interface CredentialLifetime {
  readonly issuedAt?: number | undefined;
  readonly expiresAt?: number | undefined;
  /** Set for a renewable credential: a service account token with an issue time and an expiry. */
  readonly account?: { readonly namespace: string; readonly name: string } | undefined;
  /** Set for a projected service account token, which the kubelet renews. */
  readonly isBoundToPod?: true;
}

/** Reads the lifetime of the token, or else of the client certificate. Signatures are not verified. */
export function credentialLifetime(config: Pick<ClusterConfig, "credentials">): CredentialLifetime {
  const { token, certificate } = config.credentials();
  if (token !== undefined && token !== "") return tokenLifetime(token);
  return certificate === undefined ? {} : certificateLifetime(certificate);
}

/** Reads the claims of a JSON Web Token (RFC 7519, section 4.1). An opaque token has no known lifetime. */
export function tokenLifetime(token: string): CredentialLifetime {
  const { exp, iat, sub, "kubernetes.io": kubernetes } = claimsOf(token);
  if (typeof exp !== "number") return {};
  const [, namespace, name] = /^system:serviceaccount:([^:]+):([^:]+)$/.exec(String(sub)) ?? [];
  const issuedAt = typeof iat === "number" ? iat : undefined;
  const isRenewable = namespace !== undefined && name !== undefined && issuedAt !== undefined;
  const lifetime = { issuedAt, expiresAt: exp, account: isRenewable ? { namespace, name } : undefined };
  return fieldsOf(kubernetes).pod === undefined ? lifetime : { ...lifetime, isBoundToPod: true };
}

function claimsOf(token: string): Fields {
  try {
    return fieldsOf(JSON.parse(Buffer.from(token.split(".")[1] ?? "", "base64url").toString("utf8")));
  } catch {
    return {};
  }
}

function certificateLifetime(pem: string): CredentialLifetime {
  try {
    const { validFrom, validTo } = new X509Certificate(pem);
    return { issuedAt: Date.parse(validFrom) / 1_000, expiresAt: Date.parse(validTo) / 1_000 };
  } catch {
    return {};
  }
}
