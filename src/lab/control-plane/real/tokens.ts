/** Signs service account tokens that TokenRequest cannot issue, such as those that expire in seconds. */
import { createHash, createPrivateKey, createPublicKey, generateKeyPairSync, sign } from "node:crypto";

/** Also the audience of tokens for the API server. */
export const ISSUER = "https://kubernetes.default.svc";

/** The service account must exist, with this UID. */
export interface TokenClaims {
  readonly namespace: string;
  readonly account: string;
  readonly uid: string;
  /** Unix seconds. */
  readonly issuedAt: number;
  /** Unix seconds. */
  readonly expiresAt: number;
}

/** Generates a P-256 key in SEC 1 PEM, the only form from which kube-apiserver also reads the public key. */
export function newSigningKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "sec1", format: "pem" }).toString();
}

/** Returns a JSON Web Token (RFC 7519, ES256) with the claims of a bound service account token. */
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
  const header = { alg: "ES256", typ: "JWT", kid: keyId(key) };
  const text = `${encode(header)}.${encode(payload)}`;
  const signature = sign("sha256", Buffer.from(text), {
    key: createPrivateKey(key),
    dsaEncoding: "ieee-p1363",
  });
  return `${text}.${signature.toString("base64url")}`;
}

function encode(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}

/** Kubernetes identifies a key by the SHA-256 hash of its DER-encoded public key. */
function keyId(key: string): string {
  const der = createPublicKey(key).export({ type: "spki", format: "der" });
  return createHash("sha256").update(der).digest("base64url");
}
