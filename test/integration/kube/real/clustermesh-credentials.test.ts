/** Lifetime and renewal of a ClusterMesh hub's token, on a server that caps tokens at one hour. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { PEER_CRD } from "../../../../src/api/index.ts";
import {
  accountKubeconfig,
  credentialLifetime,
  renewCredential,
  TOKEN_SECONDS,
} from "../../../../src/clustermesh/index.ts";
import { accountName } from "../../../../src/clustermesh/join/account.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  type KubeClient,
  NODES,
  parseClusterConfig,
  SERVICE_ACCOUNTS,
  StatusError,
} from "../../../../src/kube/index.ts";
import {
  ACCOUNT,
  connectHub,
  connectWith,
  createHubAccount,
  denialOf,
  requestHubToken,
} from "./clustermesh-hub.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

const HOUR = 3_600;

describe("a hub's token", () => {
  let server: RealServer;
  let admin: KubeClient;
  let hub: KubeClient;
  before(async () => {
    server = await startServer({ flags: ["--service-account-max-token-expiration=1h"] });
    admin = createKubeClient({ config: configOf(server) });
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    await createHubAccount(admin);
    hub = await connectHub(server, admin);
  });
  after(async () => {
    hub?.close();
    admin?.close();
    await server?.close();
  });

  it("is capped by the server, and its claims give the actual expiry", async () => {
    const now = Date.now() / 1_000;
    const { token, expiresAt } = await requestHubToken(admin, TOKEN_SECONDS);
    assert.ok(expiresAt - now <= HOUR + 60, `${expiresAt - now} s`);
    const life = credentialLifetime({ credentials: () => ({ token }) });
    assert.ok(Math.abs((life.expiresAt ?? 0) - expiresAt) <= 1);
    assert.deepEqual(
      [life.account?.namespace, life.account?.name],
      [ACCOUNT.namespace, accountName(ACCOUNT.mesh)],
    );
  });

  it("is renewed by its own account at half of its lifetime, and the new token works", async () => {
    const kubeconfig = kubeconfigWith((await requestHubToken(admin)).token);
    const now = Math.floor(Date.now() / 1_000);
    const early = await renewCredential({ client: hub, kubeconfig, now: now + HOUR / 2 - 60 });
    assert.equal(early.kubeconfig, undefined);
    assert.ok(Math.abs((early.dueAt ?? 0) - (now + HOUR / 2)) <= 5);
    const due = await renewCredential({ client: hub, kubeconfig, now: now + HOUR / 2 + 60 });
    assert.ok(due.kubeconfig !== undefined && due.kubeconfig !== kubeconfig);
    const renewed = createKubeClient({
      config: parseClusterConfig(due.kubeconfig, "the renewed kubeconfig"),
    });
    try {
      assert.equal(await denialOf(renewed.list(NODES)), undefined);
    } finally {
      renewed.close();
    }
  });

  it("cannot be renewed after it expires, and the error does not contain it", async () => {
    const name = accountName(ACCOUNT.mesh);
    const account = await admin.get(SERVICE_ACCOUNTS, name, { namespace: ACCOUNT.namespace });
    const now = Math.floor(Date.now() / 1_000);
    const token = server.cluster.signToken({
      namespace: ACCOUNT.namespace,
      account: name,
      uid: account.metadata.uid ?? "",
      issuedAt: now - 2 * HOUR,
      expiresAt: now - HOUR,
    });
    const late = connectWith(server, token);
    try {
      const renewal = renewCredential({ client: late, kubeconfig: kubeconfigWith(token), now });
      await assert.rejects(renewal, (error) => {
        assert.ok(error instanceof StatusError && error.status === 401, String(error));
        return !error.message.includes(token);
      });
    } finally {
      late.close();
    }
  });

  function kubeconfigWith(token: string): string {
    const { url, ca } = server.cluster;
    const { namespace } = ACCOUNT;
    return accountKubeconfig({ server: url, ca, account: accountName(ACCOUNT.mesh), namespace, token });
  }
});
