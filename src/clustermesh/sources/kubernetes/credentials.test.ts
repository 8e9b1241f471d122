import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type IssuedToken, parseClusterConfig, type TokenOptions } from "../../../kube/index.ts";
import { type ClusterConnectionStatus, credentialProblems } from "../../status/index.ts";
import {
  type AccountAccess,
  accountKubeconfig,
  credentialLifetime,
  renewCredential,
  TOKEN_SECONDS,
} from "./credentials.ts";

describe("a client certificate", () => {
  it("triggers the expiry warning only in the last quarter of a one-day lifetime", () => {
    const lifetime = credentialLifetime({ credentials: () => ({ certificate: ONE_DAY_CERTIFICATE }) });
    const at = (hour: string) => {
      const status: ClusterConnectionStatus = {
        live: true,
        credentialIssuedAt: lifetime.issuedAt,
        credentialExpiresAt: lifetime.expiresAt,
      };
      return credentialProblems(status, Date.parse(`2020-01-01T${hour}Z`) / 1_000).length;
    };
    assert.deepEqual([at("00:01"), at("17:59"), at("18:01")], [0, 0, 1]);
  });
});

/** A certificate from openssl that is valid for all of 2020-01-01. */
const ONE_DAY_CERTIFICATE = `-----BEGIN CERTIFICATE-----
MIIBfDCCASKgAwIBAgIBBjAKBggqhkjOPQQDAjASMRAwDgYDVQQDDAd0ZXN0IGNh
MB4XDTIwMDEwMTAwMDAwMFoXDTIwMDEwMjAwMDAwMFowEjEQMA4GA1UEAwwHZXhw
aXJlZDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABCh8pVA2LHy42iHrZlKXwjHu
20F4jYDhwrqmoqHdIvw6e8dL63TGX8JbdAYChOX5InXEmruUn6mLe2idcvA/4WCj
aTBnMCUGA1UdEQQeMByCCWxvY2FsaG9zdIIJa3ViZS50ZXN0hwR/AAABMB0GA1Ud
DgQWBBRpwmnVtSzBK0DlhGxk6GrfikVMYDAfBgNVHSMEGDAWgBRcW5ioV9H3IRkS
P+3MHwhFZDFrjTAKBggqhkjOPQQDAgNIADBFAiBkfVebI7K2HRbuoI+IEFKjTlBD
L0r+GEPebF89if5HAgIhANqgvl9pujkIJOnLe7MRholHeWf/M+avSKOBLbbRWhOC
-----END CERTIFICATE-----
`;

const DAY = 86_400;

describe("a service account token", () => {
  it("is not renewed before half of its lifetime, and reports when it is due", async () => {
    const cluster = new FakeCluster();
    const kubeconfig = kubeconfigWith(tokenOf({ iat: 0, exp: 8 * DAY }));
    const early = await renewCredential({ client: cluster, kubeconfig, now: 4 * DAY - 1 });
    assert.deepEqual(early, { expiresAt: 8 * DAY, dueAt: 4 * DAY });
    assert.equal(cluster.requests.length, 0);
  });

  it("is renewed for its own account, and the rest of the kubeconfig is unchanged", async () => {
    const cluster = new FakeCluster();
    const old = tokenOf({ iat: 0, exp: 8 * DAY });
    const kubeconfig = kubeconfigWith(old);
    const renewal = await renewCredential({ client: cluster, kubeconfig, now: 4 * DAY });
    assert.deepEqual(cluster.requests, [["hub", "kilo", TOKEN_SECONDS]]);
    assert.deepEqual([renewal.expiresAt, renewal.dueAt], [5 * DAY, 4.5 * DAY]);
    assert.equal(renewal.kubeconfig, kubeconfig.replace(old, "renewed"));
  });

  it("is due earlier if the server grants a shorter lifetime than requested", async () => {
    const cluster = new FakeCluster();
    cluster.expiresAt = 900;
    const kubeconfig = kubeconfigWith(tokenOf({ iat: 0, exp: 600 }));
    const { dueAt } = await renewCredential({ client: cluster, kubeconfig, now: 300 });
    assert.equal(dueAt, 600);
  });

  it("does not appear in the error of a refused renewal", async () => {
    const cluster = new FakeCluster();
    cluster.refuses = true;
    const token = tokenOf({ iat: 0, exp: 10 });
    await assert.rejects(
      renewCredential({ client: cluster, kubeconfig: kubeconfigWith(token), now: 9 }),
      (error) => {
        assert.ok(!String(error).includes(token));
        return /refused/.test(String(error));
      },
    );
  });

  it("is the only kind of token that is renewed, and only if it has an expiry", async () => {
    const odd = [
      "opaque",
      "a.b.c",
      "a.bnVsbA.c",
      tokenOf({ iat: 0 }),
      tokenOf({ iat: 0, exp: 9, sub: "user" }),
    ];
    for (const token of odd) {
      const cluster = new FakeCluster();
      const renewal = await renewCredential({ client: cluster, kubeconfig: kubeconfigWith(token), now: 100 });
      assert.deepEqual(
        [renewal.kubeconfig, renewal.dueAt, cluster.requests],
        [undefined, undefined, []],
        token,
      );
    }
  });

  it("yields its expiry, while opaque tokens and invalid certificates yield none", () => {
    const expiryOf = (token: string) => credentialLifetime({ credentials: () => ({ token }) }).expiresAt;
    assert.equal(expiryOf(tokenOf({ iat: 0, exp: 9, sub: "user" })), 9);
    assert.equal(expiryOf("opaque"), undefined);
    assert.equal(
      credentialLifetime({ credentials: () => ({ certificate: "nonsense" }) }).expiresAt,
      undefined,
    );
    assert.equal(credentialLifetime({ credentials: () => ({}) }).expiresAt, undefined);
  });

  it("is written to a kubeconfig with everything that a client needs", () => {
    const access: AccountAccess = {
      server: "https://b.example:6443",
      serverName: "kubernetes",
      insecureSkipTlsVerify: true,
      account: "hub",
      namespace: "kilo",
      token: "t",
    };
    const config = parseClusterConfig(accountKubeconfig(access), "k");
    const { server, serverName, insecureSkipTlsVerify, namespace } = config;
    assert.deepEqual(
      [server, serverName, insecureSkipTlsVerify, namespace, config.credentials().token],
      ["https://b.example:6443", "kubernetes", true, "kilo", "t"],
    );
  });
});

function kubeconfigWith(token: string): string {
  return accountKubeconfig({ server: "https://b.example:6443", account: "hub", namespace: "kilo", token });
}

function tokenOf(claims: Readonly<Record<string, unknown>>): string {
  const text = JSON.stringify({ sub: "system:serviceaccount:kilo:hub", ...claims });
  return `e30.${Buffer.from(text).toString("base64url")}.c2ln`;
}

class FakeCluster {
  readonly requests: unknown[] = [];
  /** The expiry of the tokens that it issues. */
  expiresAt = 5 * DAY;
  refuses = false;

  async requestToken(account: string, { namespace, seconds }: TokenOptions): Promise<IssuedToken> {
    if (this.refuses) throw new Error("refused");
    this.requests.push([account, namespace, seconds]);
    return { token: "renewed", expiresAt: this.expiresAt };
  }
}
