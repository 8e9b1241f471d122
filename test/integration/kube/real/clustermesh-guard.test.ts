/** W28: what a cluster refuses to the hub of a ClusterMesh, on a real API server, with a hub that tries everything. */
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
import { ACCOUNT, connectHub, makeHubAccount, refusalOf, until } from "./clustermesh-hub.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

const ACCEPT = { name: "clustermesh-accept", namespace: "kube-system" };

/** What the cluster accepts, written as people write it. */
const DATA = { b: "10.2.0.0/16, 10.112.0.0/12\n  fd00:2::/48 oops", c: "10.3.0.0/16" };

const OF_B = { [PEER_LABELS.mesh]: "prod", [PEER_LABELS.source]: "b", [PEER_LABELS.owner]: "u" };
const OF_C = { ...OF_B, [PEER_LABELS.source]: "c" };

const NOT_ITS_OWN = /this Peer is not of ClusterMesh prod/;
const WITHOUT_LABELS = /may only write Peers that carry the labels of ClusterMesh prod/;
const NOT_ACCEPTED = /this cluster does not accept/;

describe("the guard of a cluster", guard);

function guard(): void {
  let server: RealServer;
  let admin: KubeClient;
  let hub: KubeClient;
  before(async () => {
    server = await startServer();
    admin = createKubeClient({ config: configOf(server) });
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    await makeHubAccount(admin);
    hub = await connectHub(server, admin);
    await until("the Peer definition", () => isServed(admin));
    await until("the first policy", () => isRefused(peer("foreign", {}), WITHOUT_LABELS));
  });
  after(async () => {
    hub?.close();
    admin?.close();
    await server?.close();
  });
  beforeEach(async () => {
    for (const { metadata } of (await admin.list(PEERS)).items) await admin.delete(PEERS, metadata.name);
  });

  it("without a ConfigMap every network is accepted, but only in Peers of the mesh", async () => {
    assert.equal(await refusalOf(hub.create(PEERS, peer("own", OF_B, ["10.99.0.0/16"]))), undefined);
    assert.match((await refusalOf(hub.create(PEERS, peer("laptop", {})))) ?? "", WITHOUT_LABELS);
    const ofAnother = { ...OF_B, [PEER_LABELS.mesh]: "other" };
    assert.match((await refusalOf(hub.create(PEERS, peer("other", ofAnother)))) ?? "", WITHOUT_LABELS);
    const ofNobody = { [PEER_LABELS.mesh]: "prod" };
    assert.match((await refusalOf(hub.create(PEERS, peer("nobody", ofNobody)))) ?? "", WITHOUT_LABELS);
  });

  it("a foreign Peer can be neither changed, nor taken over by labels, nor deleted", async () => {
    await admin.create(PEERS, peer("laptop", {}));
    const spec = { allowedIPs: ["10.2.1.0/24"] };
    const merged = hub.patch(PEERS, "laptop", { metadata: { labels: OF_B }, spec }, { kind: "merge" });
    assert.match((await refusalOf(merged)) ?? "", NOT_ITS_OWN);
    const applied = hub.patch(PEERS, "laptop", typed(peer("laptop", OF_B)), { kind: "apply", force: true });
    assert.match((await refusalOf(applied)) ?? "", NOT_ITS_OWN);
    assert.match((await refusalOf(hub.delete(PEERS, "laptop"))) ?? "", NOT_ITS_OWN);
    assert.equal((await admin.get(PEERS, "laptop")).metadata.labels, undefined);
  });

  it("a Peer of its own can be changed and deleted, but not freed of its labels", async () => {
    await hub.create(PEERS, peer("own", OF_B));
    const labels = { [PEER_LABELS.mesh]: null };
    const freed = hub.patch(PEERS, "own", { metadata: { labels } }, { kind: "merge" });
    assert.match((await refusalOf(freed)) ?? "", WITHOUT_LABELS);
    await hub.patch(PEERS, "own", { spec: { persistentKeepalive: 25 } }, { kind: "merge" });
    await hub.delete(PEERS, "own");
  });

  it("all others are free to write Peers", async () => {
    await admin.create(PEERS, peer("laptop", {}, ["0.0.0.0/0"]));
    await admin.patch(PEERS, "laptop", { spec: { allowedIPs: [] } }, { kind: "merge" });
  });

  it("what the hub may do by its role is no more than it needs", async () => {
    const refused = await Promise.all(
      [
        hub.list(SECRETS),
        hub.list(CONFIG_MAPS, { namespace: "kube-system" }),
        hub.create(CONFIG_MAPS, { metadata: ACCEPT, data: {} }),
        hub.patch(NODES, "n", {}, { kind: "merge" }),
        hub.requestToken("default", { namespace: "kube-system", seconds: 600 }),
        hub.requestToken("clustermesh-prod", { namespace: "default", seconds: 600 }),
      ].map(refusalOf),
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
      await until("the second policy", () => isRefused(peer("far", OF_B, ["10.99.0.0/16"]), NOT_ACCEPTED));
    });
    after(() => admin.delete(CONFIG_MAPS, ACCEPT.name, ACCEPT));

    /** Each is judged by the API server and by `mesh`, which must agree unless the reason says otherwise. */
    const table: readonly (readonly [text: string, isAccepted: boolean, why?: string])[] = [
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
      it(`${isAccepted ? "accepts" : "refuses"} ${JSON.stringify(text)}, as kg does`, async () => {
        const refusal = await refusalOf(hub.create(PEERS, peer("p", OF_B, ["10.2.1.0/24", text])));
        if (isAccepted) assert.equal(refusal, undefined);
        else assert.match(refusal ?? "", NOT_ACCEPTED);
        const prefix = parsePrefix(text);
        const { acceptance } = readAcceptance(DATA);
        assert.equal(prefix !== undefined && acceptance.accepts("b", prefix), isAccepted);
      });
    }

    it("names what it refuses, and from whom", async () => {
      const refusal = await refusalOf(hub.create(PEERS, peer("p", OF_B, ["10.2.1.0/24", "0.0.0.0/0"])));
      assert.match(
        refusal ?? "",
        /does not accept 0\.0\.0\.0\/0 from cluster b \(ConfigMap clustermesh-accept\)/,
      );
      assert.match(refusal ?? "", /an admission rule of the server/);
    });

    it("a Peer that is given to another cluster is judged by that one's list", async () => {
      await hub.create(PEERS, peer("p", OF_B, ["10.2.1.0/24"]));
      const relabelled = hub.patch(PEERS, "p", { metadata: { labels: OF_C } }, { kind: "merge" });
      assert.match((await refusalOf(relabelled)) ?? "", /10\.2\.1\.0\/24 from cluster c/);
      const unknown = { ...OF_B, [PEER_LABELS.source]: "d" };
      assert.match((await refusalOf(hub.create(PEERS, peer("q", unknown)))) ?? "", /from cluster d/);
    });

    it("a Peer that stood before the list stays until it is changed, and can always be deleted", async () => {
      await admin.create(PEERS, peer("old", OF_B, ["10.99.0.0/16"]));
      const changed = hub.patch(PEERS, "old", { spec: { persistentKeepalive: 5 } }, { kind: "merge" });
      assert.match((await refusalOf(changed)) ?? "", NOT_ACCEPTED);
      await hub.delete(PEERS, "old");
    });

    it("the largest Peer that a place of 1,000 nodes needs is judged within the server's cost limit", async () => {
      const networks = Array.from({ length: 3_000 }, (_, index) => `10.2.${index >> 8}.${index & 255}/32`);
      assert.equal(await refusalOf(hub.create(PEERS, peer("large", OF_B, networks))), undefined);
    });
  });

  /** Whether the hub is refused for this reason; what was let in is taken out again. */
  async function isRefused(object: KubeObject, reason: RegExp): Promise<boolean> {
    const refusal = await refusalOf(hub.create(PEERS, object));
    if (refusal === undefined) await admin.delete(PEERS, object.metadata.name);
    return refusal !== undefined && reason.test(refusal);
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

function typed(object: KubeObject): object {
  return { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", ...object };
}
