/** Tokens of service accounts, without an API server. */
import assert from "node:assert/strict";
import { createPublicKey, verify } from "node:crypto";
import { describe, it } from "node:test";
import { newSigningKey, signToken } from "./tokens.ts";

describe("service account tokens", () => {
  it("are signed by the key, and say who and until when", () => {
    const key = newSigningKey();
    const claims = { namespace: "n", account: "a", uid: "u", issuedAt: 1000, expiresAt: 1005 };
    const [head = "", payload = "", signature = ""] = signToken(key, claims).split(".");
    const isGood = verify(
      "sha256",
      Buffer.from(`${head}.${payload}`),
      { key: createPublicKey(key), dsaEncoding: "ieee-p1363" },
      Buffer.from(signature, "base64url"),
    );
    assert.ok(isGood);
    const said = JSON.parse(Buffer.from(payload, "base64url").toString());
    assert.equal(said.sub, "system:serviceaccount:n:a");
    assert.deepEqual([said.iat, said.exp], [1000, 1005]);
    assert.deepEqual(said["kubernetes.io"], { namespace: "n", serviceaccount: { name: "a", uid: "u" } });
  });

  it("the key is in the form of which kube-apiserver reads both halves", () => {
    assert.match(newSigningKey(), /^-----BEGIN EC PRIVATE KEY-----/);
  });
});
