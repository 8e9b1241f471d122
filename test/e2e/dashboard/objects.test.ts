/** The dashboard of clusters without agents, which are only objects on an embedded API server. */
import assert from "node:assert/strict";
import { get } from "node:http";
import { after, before, describe, type TestContext, test } from "node:test";
import type { Browser } from "playwright-core";
import {
  condition,
  startCluster,
  type TestCluster,
} from "../../../src/cli/kgctl/service/cluster.test-kit.ts";
import { generateKeyPair } from "../../../src/lab/hosts/peers/configuration.ts";
import { CLUSTERMESH_LABELS } from "../../../src/mesh/index.ts";
import { DEFAULT_CILIUM_OPTIONS, type MeshStatus } from "../../../src/meshmesh/model/index.ts";
import { peer } from "../../../src/meshmesh/records/records.test-kit.ts";
import { eventually } from "../mesh/networks/support.ts";
import { launchBrowser, startDashboard } from "./browser.ts";
import { edge, item, Tab, untilText } from "./tab.ts";

/** Short enough for a label on the map. The API server rejects markup in names and labels, but not elsewhere. */
const MARKUP = "<img src=x id=x>";

function putNode({ put }: TestCluster, index: number, annotations: Record<string, string>): void {
  const all = {
    key: generateKeyPair().publicKey,
    endpoint: `203.0.113.${index}:51820`,
    "internal-ip": `10.${index}.0.11/24`,
    "last-seen": String(Math.floor(Date.now() / 1000)),
    ...annotations,
  };
  put({
    apiVersion: "v1",
    kind: "Node",
    metadata: {
      name: `node-${index}`,
      annotations: Object.fromEntries(
        Object.entries(all).map(([key, text]) => [`kilo.squat.ai/${key}`, text]),
      ),
    },
    spec: { podCIDR: `10.244.${index}.0/24` },
  });
}

function putPeer({ put }: TestCluster, name: string, allowedIPs: string[], labels = {}): void {
  const spec = { publicKey: generateKeyPair().publicKey, allowedIPs };
  put({ apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata: { name, labels }, spec });
}

/** A meshmesh whose pod runs in the cluster `alpha`. */
function putMembers({ put }: TestCluster, clusters: MeshStatus["clusters"]): MeshStatus {
  const { record } = peer("alpha", 1);
  const status: MeshStatus = {
    version: "1.0.0",
    key: record.key,
    record,
    phase: "accepted",
    delivered: true,
    dryRun: false,
    options: DEFAULT_CILIUM_OPTIONS,
    clusters,
    orphans: [],
    problems: [],
  };
  const metadata = (name: string) => ({ namespace: "kube-system", name });
  const data = { "status.json": JSON.stringify(status) };
  put({ apiVersion: "v1", kind: "ConfigMap", metadata: metadata("meshmesh-status"), data });
  const renewTime = new Date().toISOString().replace("Z", "000Z");
  const spec = { holderIdentity: "pod", leaseDurationSeconds: 3600, renewTime };
  put({ apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata: metadata("meshmesh"), spec });
  return status;
}

describe("kgctl dashboard without agents", () => {
  let browser: Browser;

  before(async () => {
    browser = await launchBrowser();
  });

  after(() => browser?.close());

  async function open(context: TestContext, { kubeconfig }: TestCluster, fragment?: string) {
    const dashboard = await startDashboard(kubeconfig);
    context.after(() => dashboard.stop());
    const tab = await Tab.open(browser, dashboard, fragment);
    context.after(() => tab.page.close());
    return { dashboard, tab };
  }

  test("shows a joined cluster, Services and meshmesh members, and markup in any of them as text", async (context) => {
    const cluster = await startCluster(context);
    putNode(cluster, 1, { location: MARKUP, "force-endpoint": MARKUP });
    putNode(cluster, 2, { location: "south" });
    putPeer(cluster, "laptop", ["10.5.0.1/32", MARKUP]);
    putPeer(cluster, "west-1", ["10.245.1.0/24"], { [CLUSTERMESH_LABELS.source]: "west" });
    cluster.putExport("web");
    cluster.putImport("web", { east: ["10.1.0.1", "10.1.0.2"], west: ["10.2.0.1"] });
    cluster.putExport("cart", [condition("Valid", "False", "NoService", MARKUP)]);
    const { key, clusters } = putMembers(cluster, [peer("beta", 2), peer(MARKUP, 3, { reachable: false })]);
    const { tab } = await open(context, cluster);

    await tab.untilDrawn((graph) => {
      assert.equal(item(graph, `Location/${MARKUP}`).label, MARKUP);
      assert.equal(item(graph, "Cluster/west").label, "west");
      assert.equal(edge(graph, "Node/node-2", "Peer/west-1").data.state, "unknown");
      assert.equal(item(graph, "Caption Node/node-2").label, "agent unknown");
    });
    const markup = new RegExp(MARKUP);
    const assertNoElement = async () => assert.equal(await tab.page.locator("#x").count(), 0);
    for (const [select, pattern] of [
      [`location/${MARKUP}`, markup],
      ["node/node-1", new RegExp(`force-endpoint: "${MARKUP}"`)],
      ["peer/laptop", new RegExp(`allowed IP "${MARKUP}"`)],
      ["cluster/west", /west-1/],
    ] as const) {
      await tab.go({ select });
      await untilText(tab.details, pattern);
      await assertNoElement();
    }
    await tab.go({ select: "node/node-1", without: "node-1", to: "node/node-2", q: "<img" });
    await tab.page.getByRole("combobox", { name: "Search" }).click();
    await untilText(tab.page.getByRole("option"), markup);
    await untilText(tab.details.getByRole("region", { name: "Forecast" }), /node-1/);
    await assertNoElement();

    await tab.go({ select: "node/node-1" });
    for (const [name, patterns] of Object.entries({
      Locations: [markup],
      Nodes: [markup],
      Peers: [/west-1\s+west/],
      Services: [/web[\s\S]*10\.96\.0\.9[\s\S]*east\D+2[\s\S]*west\D+1/, markup],
      Members: [/alpha[\s\S]*beta/, markup, /unreachable/],
    })) {
      const table = await tab.table(name);
      for (const pattern of patterns) await untilText(table, pattern);
      await assertNoElement();
      if (name === "Services" || name === "Members") await tab.assertAccessible(name);
    }
    for (const each of [key, ...clusters.map(({ record }) => record.key)])
      assert.ok(!tab.received().includes(each.slice(0, 8)), "a member's key reached the page");
    tab.assertNoFaults();
  });

  test("shows the members in a cluster that has only meshmesh", async (context) => {
    const cluster = await startCluster(context, { crds: false });
    const crd = { apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition" };
    assert.ok(cluster.api.delete({ ...crd, name: "peers.kilo.squat.ai" }));
    putMembers(cluster, [peer("beta", 2)]);
    const { tab } = await open(context, cluster);
    await untilText(tab.page.getByRole("table", { name: "Members" }), /alpha[\s\S]*beta/);
    await untilText(tab.page.getByRole("status", { name: "Connection" }), /Live/);
    assert.equal((await tab.page.getByRole("alert").allInnerTexts()).join(""), "");
    tab.assertNoFaults();
  });

  test("serves data only with the token of this run, and only under a loopback name", async (context) => {
    const cluster = await startCluster(context);
    putNode(cluster, 1, {});
    const other = await startDashboard(cluster.kubeconfig);
    await other.stop();
    const { dashboard, tab } = await open(context, cluster, "");
    await untilText(tab.page.getByRole("alert"), /token/);
    await tab.assertAccessible("no token");
    await tab.go({ token: other.token });
    await eventually(() => assert.match(tab.received(), /HTTP\/1.1 401 /));
    await untilText(tab.page.getByRole("alert"), /token/);
    assert.doesNotMatch(tab.received(), /node-1/);
    await tab.go({ token: dashboard.token });
    await tab.untilDrawn((graph) => item(graph, "Node/node-1"));
    tab.assertNoFaults();

    const statusOf = (path: string, headers: Record<string, string>) =>
      new Promise((resolve, reject) => {
        get(`${dashboard.origin}${path}`, { headers, agent: false }, (response) => {
          resolve(response.destroy().statusCode);
        }).on("error", reject);
      });
    const authorization = `Bearer ${dashboard.token}`;
    assert.match(dashboard.url, /^http:\/\/127\.0\.0\.1:\d+\/#token=[\w-]{22,}$/);
    for (const path of ["/api/events", "/api/forecast?node=node-1", "/api/tunnels?of=node/node-1"]) {
      const statuses = [
        await statusOf(path, { authorization }),
        await statusOf(path, { authorization, host: "localhost:8080" }),
        await statusOf(path, {}),
        await statusOf(path, { authorization, host: "localhost.example" }),
      ];
      assert.deepEqual(statuses, [200, 200, 401, 403], path);
    }
    assert.equal(await statusOf("/", { host: "rebound.example" }), 403);
  });
});
