import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { StatusError } from "../../../kube/index.ts";
import { createFakeClock } from "../../../runtime/fake-clock.test-kit.ts";
import { createLogger } from "../../../telemetry/index.ts";
import { accountKubeconfig, credentialLifetime } from "./credentials.ts";
import { TokenRenewer } from "./token-renewer.ts";

describe("TokenRenewer", () => {
  it("renews at half of the lifetime, and overwrites only the kubeconfig that it renewed", async () => {
    const { setToken, cluster, patches, advanceTo } = setUp();
    const token = tokenOf(0, 1_000);
    setToken(token);
    await advanceTo(499);
    assert.equal(cluster.requests, 0);
    await advanceTo(500);
    assert.equal(cluster.requests, 1);
    const patch = patches.at(-1);
    assert.deepEqual(patch?.[0], {
      op: "test",
      path: "/data/kubeconfig",
      value: Buffer.from(kubeconfigWith(token)).toString("base64"),
    });
    assert.match(Buffer.from(patch?.[1]?.value ?? "", "base64").toString("utf8"), /renewed/);
    await advanceTo(999);
    assert.equal(cluster.requests, 1, "the new token is not due yet");
  });

  it("requests no token while the Secret is read-only, and retries hourly", async () => {
    const { setToken, cluster, hub, advanceTo } = setUp();
    hub.isForbidden = true;
    setToken(tokenOf(0, 100_000));
    await advanceTo(50_000 + 7_260);
    assert.equal(cluster.requests, 0);
    assert.equal(hub.requests, 3);
    hub.isForbidden = false;
    await advanceTo(50_000 + 3 * 3_600);
    assert.equal(cluster.requests, 1);
  });

  it("renews at most once a minute when every new token is already due", async () => {
    const { setToken, cluster, advanceTo } = setUp();
    await advanceTo(1_000);
    for (let second = 1_000; second < 1_180; second++) {
      setToken(tokenOf(0, 1));
      await advanceTo(second);
    }
    assert.equal(cluster.requests, 3);
  });

  it("retries a minute after a failure, and does not log the token", async () => {
    const { setToken, cluster, log, advanceTo } = setUp();
    const token = tokenOf(0, 1_000);
    cluster.fails = true;
    setToken(token);
    await advanceTo(559);
    assert.equal(cluster.requests, 1);
    cluster.fails = false;
    await advanceTo(561);
    assert.equal(cluster.requests, 2);
    assert.match(log.join(""), /cannot renew the token for a cluster.*"secret":"kilo\/b"/);
    assert.ok(!log.join("").includes(token));
  });

  it("does not renew on a standby replica, and renews within a second of a takeover", async () => {
    const { setToken, cluster, replica, advanceTo } = setUp();
    replica.isLeader = false;
    setToken(tokenOf(0, 1_000));
    await advanceTo(600);
    assert.equal(cluster.requests, 0);
    replica.isLeader = true;
    await advanceTo(601);
    assert.equal(cluster.requests, 1);
  });
});

function setUp() {
  const clock = createFakeClock(0);
  const log: string[] = [];
  const patches: { op: string; path: string; value: string }[][] = [];
  const replica = { isLeader: true };
  const cluster = {
    requests: 0,
    fails: false,
    async requestToken() {
      cluster.requests += 1;
      if (cluster.fails) throw new Error("refused");
      return { token: "renewed", expiresAt: clock.now() / 1000 + 1_000 };
    },
  };
  const hub = {
    requests: 0,
    isForbidden: false,
    async patch(_resource: unknown, _name: string, body: unknown) {
      hub.requests += 1;
      if (hub.isForbidden) throw new StatusError(403, "Forbidden", "cannot patch secrets: 403");
      patches.push(body as (typeof patches)[number]);
      return { metadata: { name: "b" } } as never;
    },
  };
  const renewer = new TokenRenewer({
    hub,
    secret: { namespace: "kilo", name: "b", key: "kubeconfig" },
    dependencies: { clock, log: createLogger({ write: (line) => void log.push(line) }) },
    client: () => (replica.isLeader ? cluster : undefined),
  });
  return {
    cluster,
    hub,
    replica,
    patches,
    log,
    setToken: (token: string) =>
      renewer.update(kubeconfigWith(token), credentialLifetime({ credentials: () => ({ token }) })),
    advanceTo: (seconds: number) => clock.advance(seconds * 1000 - clock.now()),
  };
}

function kubeconfigWith(token: string): string {
  return accountKubeconfig({ server: "https://10.0.0.1:6443", account: "hub", namespace: "kilo", token });
}

function tokenOf(iat: number, exp: number): string {
  const claims = { iat, exp, sub: "system:serviceaccount:kilo:hub" };
  return `e30.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.x`;
}
