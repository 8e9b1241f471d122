import assert from "node:assert/strict";
import { createPublicKey, verify } from "node:crypto";
import { describe, it } from "node:test";
import { newSigningKey, signToken } from "./tokens.ts";

describe("service account tokens", () => {
  it("have a valid signature, subject and expiry", () => {
    const key = newSigningKey();
    const claims = { namespace: "n", account: "a", uid: "u", issuedAt: 1000, expiresAt: 1005 };
    const [header = "", payload = "", signature = ""] = signToken(key, claims).split(".");
    const isValid = verify(
      "sha256",
      Buffer.from(`${header}.${payload}`),
      { key: createPublicKey(key), dsaEncoding: "ieee-p1363" },
      Buffer.from(signature, "base64url"),
    );
    assert.ok(isValid);
    const decoded = JSON.parse(Buffer.from(payload, "base64url").toString());
    assert.equal(decoded.sub, "system:serviceaccount:n:a");
    assert.deepEqual([decoded.iat, decoded.exp], [1000, 1005]);
    assert.deepEqual(decoded["kubernetes.io"], { namespace: "n", serviceaccount: { name: "a", uid: "u" } });
  });

  it("use a key format that kube-apiserver can also read the public key from", () => {
    assert.match(newSigningKey(), /^-----BEGIN EC PRIVATE KEY-----/);
  });
});
