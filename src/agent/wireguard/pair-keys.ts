/** Derives a key that only two nodes know from their WireGuard keys, by X25519 (RFC 7748) and HKDF (RFC 5869). */
import { createPrivateKey, createPublicKey, diffieHellman, hkdfSync, type KeyObject } from "node:crypto";
import type { PublicKey, SecretKey } from "../../wireguard/index.ts";

export interface KeyPair {
  readonly privateKey: SecretKey;
  readonly publicKey: PublicKey;
}

/**
 * The function returns base64, which is smaller on the heap than a buffer, or undefined if the other key is of low order.
 * @param label separates these keys from any other use of the same shared secret
 */
export function pairKeys(self: KeyPair, label: string): (remote: PublicKey) => string | undefined {
  // OpenSSL imports a JWK several times faster than DER.
  const jwk = (key: PublicKey) => ({ kty: "OKP", crv: "X25519", x: toBase64Url(key) });
  let privateKey: KeyObject | undefined;
  return (remote) => {
    privateKey ??= createPrivateKey({
      key: { ...jwk(self.publicKey), d: toBase64Url(self.privateKey.revealText()) },
      format: "jwk",
    });
    try {
      const secret = diffieHellman({
        privateKey,
        publicKey: createPublicKey({ key: jwk(remote), format: "jwk" }),
      });
      const salt = [self.publicKey, remote].sort().join("");
      return Buffer.from(hkdfSync("sha256", secret, salt, label, 32)).toString("base64");
    } catch {
      // OpenSSL refuses a key that makes the shared secret zero.
      return undefined;
    }
  };
}

function toBase64Url(base64: string): string {
  return Buffer.from(base64, "base64").toString("base64url");
}
