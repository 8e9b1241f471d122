/** Tests the RBAC rules and admission policies that restrict a ClusterMesh hub in a member cluster. */
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import { PEER_CRD } from "../../../../src/api/index.ts";
import { PEER_LABELS } from "../../../../src/clustermesh/index.ts";
import { parsePrefix } from "../../../../src/ip/index.ts";
import {
  CONFIG_MAPS,
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  isNotFound,
  type KubeClient,
  type KubeObject,
  NODES,
  PEERS,
  SECRETS,
} from "../../../../src/kube/index.ts";
import { readAcceptance } from "../../../../src/mesh/index.ts";
import { ACCOUNT, connectHub, createHubAccount, denialOf, until } from "./clustermesh-hub.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

const ACCEPT = { name: "clustermesh-accept", namespace: "kube-system" };

/** The accepted networks, with mixed separators and an invalid entry. */
const DATA = { b: "10.2.0.0/16, 10.112.0.0/12\n  fd00:2::/48 oops", c: "10.3.0.0/16" };

const FROM_B = { [PEER_LABELS.mesh]: "prod", [PEER_LABELS.source]: "b", [PEER_LABELS.owner]: "u" };
const FROM_C = { ...FROM_B, [PEER_LABELS.source]: "c" };

const FOREIGN_PEER = /this Peer is not of ClusterMesh prod/;
const WITHOUT_LABELS = /may only write Peers that carry the labels of ClusterMesh prod/;
const NOT_ACCEPTED = /this cluster does not accept/;

describe("restrictions on a ClusterMesh hub", hubRestrictions);

function hubRestrictions(): void {
  let server: RealServer;
  let admin: KubeClient;
  let hub: KubeClient;
  before(async () => {
    server = await startServer();
    admin = createKubeClient({ config: configOf(server) });
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    await createHubAccount(admin);
    hub = await connectHub(server, admin);
    await until("the Peer CRD", () => isServed(admin));
    await until("the ownership policy", () => isDenied(peer("foreign", {}), WITHOUT_LABELS));
  });
  after(async () => {
    hub?.close();
    admin?.close();
    await server?.close();
  });
  beforeEach(async () => {
    for (const { metadata } of (await admin.list(PEERS)).items) await admin.delete(PEERS, metadata.name);
  });

  it("without a ConfigMap, the hub may write any network, but only in Peers of its mesh", async () => {
    assert.equal(await denialOf(hub.create(PEERS, peer("own", FROM_B, ["10.99.0.0/16"]))), undefined);
    assert.match((await denialOf(hub.create(PEERS, peer("laptop", {})))) ?? "", WITHOUT_LABELS);
    const otherMesh = { ...FROM_B, [PEER_LABELS.mesh]: "other" };
    assert.match((await denialOf(hub.create(PEERS, peer("other", otherMesh)))) ?? "", WITHOUT_LABELS);
    const noSource = { [PEER_LABELS.mesh]: "prod" };
    assert.match((await denialOf(hub.create(PEERS, peer("no-source", noSource)))) ?? "", WITHOUT_LABELS);
  });

  it("the hub cannot change, relabel or delete a foreign Peer", async () => {
    await admin.create(PEERS, peer("laptop", {}));
    const spec = { allowedIPs: ["10.2.1.0/24"] };
    const merged = hub.patch(PEERS, "laptop", { metadata: { labels: FROM_B }, spec }, { kind: "merge" });
    assert.match((await denialOf(merged)) ?? "", FOREIGN_PEER);
    const applied = hub.patch(PEERS, "laptop", withTypeMeta(peer("laptop", FROM_B)), {
      kind: "apply",
      force: true,
    });
    assert.match((await denialOf(applied)) ?? "", FOREIGN_PEER);
    assert.match((await denialOf(hub.delete(PEERS, "laptop"))) ?? "", FOREIGN_PEER);
    assert.equal((await admin.get(PEERS, "laptop")).metadata.labels, undefined);
  });

  it("the hub may change and delete its own Peer, but not remove the mesh label", async () => {
    await hub.create(PEERS, peer("own", FROM_B));
    const labels = { [PEER_LABELS.mesh]: null };
    const unlabelled = hub.patch(PEERS, "own", { metadata: { labels } }, { kind: "merge" });
    assert.match((await denialOf(unlabelled)) ?? "", WITHOUT_LABELS);
    await hub.patch(PEERS, "own", { spec: { persistentKeepalive: 25 } }, { kind: "merge" });
    await hub.delete(PEERS, "own");
  });

  it("other users may write any Peer", async () => {
    await admin.create(PEERS, peer("laptop", {}, ["0.0.0.0/0"]));
    await admin.patch(PEERS, "laptop", { spec: { allowedIPs: [] } }, { kind: "merge" });
  });

  it("the hub's role grants only what it needs", async () => {
    const refused = await Promise.all(
      [
        hub.list(SECRETS),
        hub.list(CONFIG_MAPS, { namespace: "kube-system" }),
        hub.create(CONFIG_MAPS, { metadata: ACCEPT, data: {} }),
        hub.patch(NODES, "n", {}, { kind: "merge" }),
        hub.requestToken("default", { namespace: "kube-system", seconds: 600 }),
        hub.requestToken("clustermesh-prod", { namespace: "default", seconds: 600 }),
      ].map(denialOf),
    );
    for (const message of refused)
      assert.match(message ?? "", /User "system:serviceaccount:kube-system:clustermesh-prod" cannot/);
    const fieldSelector = `metadata.name=${ACCEPT.name}`;
    assert.deepEqual((await hub.list(CONFIG_MAPS, { namespace: ACCEPT.namespace, fieldSelector })).items, []);
    assert.notEqual(
      (await hub.requestToken("clustermesh-prod", { namespace: ACCOUNT.namespace, seconds: 600 })).token,
      "",
    );
  });

  describe("with a ConfigMap", () => {
    before(async () => {
      await admin.create(CONFIG_MAPS, { metadata: ACCEPT, data: DATA });
      await until("the policy for accepted networks", () =>
        isDenied(peer("far", FROM_B, ["10.99.0.0/16"]), NOT_ACCEPTED),
      );
    });
    after(() => admin.delete(CONFIG_MAPS, ACCEPT.name, ACCEPT));

    /** The admission policy and `readAcceptance` must agree on each of these. */
    const table: readonly (readonly [text: string, isAccepted: boolean])[] = [
      ["10.2.7.0/24", true],
      ["10.2.0.0/16", true],
      ["10.2.7.9/24", true],
      ["10.112.0.0/12", true],
      ["10.127.255.255/32", true],
      ["fd00:2:0:7::/64", true],
      ["10.2.0.0/15", false],
      ["10.2.0.1/8", false],
      ["10.3.1.0/24", false],
      ["0.0.0.0/0", false],
      ["10.2.0.1/0", false],
      ["::/0", false],
      ["fd00:2::/47", false],
      ["::ffff:10.2.1.0/120", false],
      ["::ffff:0:0/96", false],
      ["0:0:0:0:0:ffff:a02:100/120", false],
      ["10.2.1.0", false],
      ["10.2.1.0/024", false],
      ["010.2.1.0/24", false],
      ["10.2.1/24", false],
      [" 10.2.1.0/24", false],
      ["10.2.1.0/24,0.0.0.0/0", false],
      ["fe80::1%eth0/128", false],
      ["oops", false],
      ["", false],
    ];
    for (const [text, isAccepted] of table) {
      it(`${isAccepted ? "accepts" : "rejects"} ${JSON.stringify(text)}, as kg does`, async () => {
        const denial = await denialOf(hub.create(PEERS, peer("p", FROM_B, ["10.2.1.0/24", text])));
        if (isAccepted) assert.equal(denial, undefined);
        else assert.match(denial ?? "", NOT_ACCEPTED);
        const prefix = parsePrefix(text);
        const { acceptance } = readAcceptance(DATA);
        assert.equal(prefix !== undefined && acceptance.accepts("b", prefix), isAccepted);
      });
    }

    it("names the rejected network and its source cluster", async () => {
      const denial = await denialOf(hub.create(PEERS, peer("p", FROM_B, ["10.2.1.0/24", "0.0.0.0/0"])));
      assert.match(
        denial ?? "",
        /does not accept 0\.0\.0\.0\/0 from cluster b \(ConfigMap clustermesh-accept\)/,
      );
      assert.match(denial ?? "", /an admission rule or a proxy denied/);
    });

    it("checks a relabelled Peer against the networks of its new source cluster", async () => {
      await hub.create(PEERS, peer("p", FROM_B, ["10.2.1.0/24"]));
      const relabelled = hub.patch(PEERS, "p", { metadata: { labels: FROM_C } }, { kind: "merge" });
      assert.match((await denialOf(relabelled)) ?? "", /10\.2\.1\.0\/24 from cluster c/);
      const unknown = { ...FROM_B, [PEER_LABELS.source]: "d" };
      assert.match((await denialOf(hub.create(PEERS, peer("q", unknown)))) ?? "", /from cluster d/);
    });

    it("rejects updates to an existing Peer with an unaccepted network, but allows deleting it", async () => {
      await admin.create(PEERS, peer("old", FROM_B, ["10.99.0.0/16"]));
      const changed = hub.patch(PEERS, "old", { spec: { persistentKeepalive: 5 } }, { kind: "merge" });
      assert.match((await denialOf(changed)) ?? "", NOT_ACCEPTED);
      await hub.delete(PEERS, "old");
    });

    it("checks the Peer of a 1,000-node location within the server's CEL cost limit", async () => {
      const networks = Array.from({ length: 3_000 }, (_, index) => `10.2.${index >> 8}.${index & 255}/32`);
      assert.equal(await denialOf(hub.create(PEERS, peer("large", FROM_B, networks))), undefined);
    });
  });

  /** Whether the hub's create is denied for this reason. Deletes the Peer if it was admitted. */
  async function isDenied(object: KubeObject, reason: RegExp): Promise<boolean> {
    const denial = await denialOf(hub.create(PEERS, object));
    if (denial === undefined) await admin.delete(PEERS, object.metadata.name);
    return denial !== undefined && reason.test(denial);
  }
}

async function isServed(client: KubeClient): Promise<boolean> {
  try {
    await client.list(PEERS);
    return true;
  } catch (error) {
    if (isNotFound(error)) return false;
    throw error;
  }
}

function peer(name: string, labels: Readonly<Record<string, string>>, allowedIPs = ["10.2.1.0/24"]) {
  return { metadata: { name, labels }, spec: { publicKey: `${"A".repeat(42)}E=`, allowedIPs } };
}

function withTypeMeta(object: KubeObject): object {
  return { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", ...object };
}
