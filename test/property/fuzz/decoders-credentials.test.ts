/** What a Secret on the hub says: its kubeconfig, and the token in it, may be anybody's text. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import {
  accountKubeconfig,
  credentialLife,
  renewCredential,
} from "../../../src/clustermesh/sources/kubernetes/credentials.ts";
import { ConfigError, parseClusterConfig } from "../../../src/kube/index.ts";
import { damagedText, NASTY_JSON, NASTY_YAML } from "./mutations.ts";
import { runs } from "./runs.ts";

const CLAIMS = { sub: "system:serviceaccount:kilo:hub", iat: 1, exp: 9 };

describe("credentials of other clusters", () => {
  it("a damaged token tells an end that is a number, or none, and is never in an error", () => {
    const claims = [JSON.stringify(CLAIMS), ...NASTY_JSON];
    fc.assert(
      fc.property(damagedText(claims), (text) => {
        const { endsAt } = credentialLife({ credentials: () => ({ token: tokenOf(text) }) });
        assert.ok(endsAt === undefined || typeof endsAt === "number");
      }),
      runs(100),
    );
  });

  it("a damaged kubeconfig is renewed to one that can be used, left alone, or refused with a ConfigError", async () => {
    const good = kubeconfigWith(tokenOf(JSON.stringify(CLAIMS)));
    let renewed = 0;
    const client = { requestToken: async () => ({ token: "new-token", endsAt: 99 }) };
    await fc.assert(
      fc.asyncProperty(
        fc.oneof(damagedText([good]), fc.constantFrom(...NASTY_JSON, ...NASTY_YAML)),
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
    assert.ok(renewed > 0, "nothing was renewed: the property looks at nothing");
  });
});

function tokenOf(claims: string): string {
  return `e30.${Buffer.from(claims).toString("base64url")}.c2ln`;
}

function kubeconfigWith(token: string): string {
  return accountKubeconfig({ server: "https://b.example:6443", account: "hub", namespace: "kilo", token });
}
