/** Fuzzes the kubeconfigs and tokens in a hub's Secrets, which are untrusted input. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import {
  accountKubeconfig,
  credentialLifetime,
  renewCredential,
} from "../../../../src/clustermesh/sources/kubernetes/credentials.ts";
import { ConfigError, parseClusterConfig } from "../../../../src/kube/index.ts";
import { mutatedText, NASTY_JSON, NASTY_YAML } from "../generators/mutations.ts";
import { runs } from "../runs.ts";

const CLAIMS = { sub: "system:serviceaccount:kilo:hub", iat: 1, exp: 9 };

describe("credentials of other clusters", () => {
  it("a malformed token has a numeric expiry or none", () => {
    const claims = [JSON.stringify(CLAIMS), ...NASTY_JSON];
    fc.assert(
      fc.property(mutatedText(claims), (text) => {
        const { expiresAt } = credentialLifetime({ credentials: () => ({ token: tokenOf(text) }) });
        assert.ok(expiresAt === undefined || typeof expiresAt === "number");
      }),
      runs(100),
    );
  });

  it("a malformed kubeconfig is renewed, left unchanged, or rejected with a ConfigError", async () => {
    const good = kubeconfigWith(tokenOf(JSON.stringify(CLAIMS)));
    let renewed = 0;
    const client = { requestToken: async () => ({ token: "new-token", expiresAt: 99 }) };
    await fc.assert(
      fc.asyncProperty(
        fc.oneof(mutatedText([good]), fc.constantFrom(...NASTY_JSON, ...NASTY_YAML)),
        async (text) => {
          try {
            const { kubeconfig } = await renewCredential({ client, kubeconfig: text, now: 50 });
            if (kubeconfig === undefined) return;
            renewed += 1;
            assert.equal(parseClusterConfig(kubeconfig, "k").credentials().token, "new-token");
          } catch (error) {
            assert.ok(error instanceof ConfigError, String(error));
          }
        },
      ),
      runs(80, [[good]]),
    );
    assert.ok(renewed > 0, "nothing was renewed, so the property is vacuous");
  });
});

function tokenOf(claims: string): string {
  return `e30.${Buffer.from(claims).toString("base64url")}.c2ln`;
}

function kubeconfigWith(token: string): string {
  return accountKubeconfig({ server: "https://b.example:6443", account: "hub", namespace: "kilo", token });
}
