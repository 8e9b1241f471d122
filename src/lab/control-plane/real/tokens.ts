/** Service account tokens, signed as the API server itself signs them: for those that TokenRequest does not give, e.g. of seconds. */
import { createHash, createPrivateKey, createPublicKey, generateKeyPairSync, sign } from "node:crypto";

/** Also the audience of tokens for the API server. */
export const ISSUER = "https://kubernetes.default.svc";

/** What a token says. The account has to exist, with this uid. */
export interface TokenClaims {
  readonly namespace: string;
  readonly account: string;
  readonly uid: string;
  /** Unix seconds. */
  readonly issuedAt: number;
  /** Unix seconds. */
  readonly expiresAt: number;
}

/** A new signing key: PEM, P-256, in the one form that kube-apiserver also reads the public half from. */
export function newSigningKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "sec1", format: "pem" }).toString();
}

/** A JSON web token (RFC 7519, ES256) with the claims of a service account (Kubernetes, bound service account tokens). */
export function signToken(key: string, claims: TokenClaims): string {
  const { namespace, account, uid, issuedAt, expiresAt } = claims;
  const payload = {
    iss: ISSUER,
    aud: [ISSUER],
    sub: `system:serviceaccount:${namespace}:${account}`,
    iat: issuedAt,
    nbf: issuedAt,
    exp: expiresAt,
    "kubernetes.io": { namespace, serviceaccount: { name: account, uid } },
  };
  const head = { alg: "ES256", typ: "JWT", kid: keyId(key) };
  const text = `${encode(head)}.${encode(payload)}`;
  const signature = sign("sha256", Buffer.from(text), {
    key: createPrivateKey(key),
    dsaEncoding: "ieee-p1363",
  });
  return `${text}.${signature.toString("base64url")}`;
}

function encode(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}

/** Kubernetes names a key by the SHA-256 of its public half in DER. */
function keyId(key: string): string {
  const der = createPublicKey(key).export({ type: "spki", format: "der" });
  return createHash("sha256").update(der).digest("base64url");
}
