import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { MeshStatus } from "../../../meshmesh/model/index.ts";
import { peer } from "../../../meshmesh/records/records.test-kit.ts";
import { expectResult, startCluster } from "./installation.test-kit.ts";

type Cluster = Awaited<ReturnType<typeof startCluster>>;

/** Once a request is written, each read of the status sees the next step. Returns the requests at each step. */
function actInSteps(cluster: Cluster, steps: Partial<MeshStatus>[]): object[] {
  const seen: object[] = [];
  let isAsked = false;
  cluster.onRequest = (request) => {
    isAsked ||= request === "PATCH meshmesh-requests";
    const step = isAsked && request === "GET meshmesh-status" && steps[seen.length];
    if (!step) return;
    seen.push(cluster.requests());
    cluster.publish(step);
  };
  return seen;
}

describe("kgctl meshmesh leave", { concurrency: true }, () => {
  it("waits until the pod has acted, the news is delivered and the entries are gone", async (t) => {
    const cluster = await startCluster(t);
    const removed = [peer("b", 2, { entry: "absent" })];
    const seen = actInSteps(cluster, [
      {},
      { phase: "left" },
      { delivered: false, clusters: removed },
      { delivered: true },
    ]);
    await expectResult(cluster.kgctl("leave"), 0, /has left the mesh/);
    assert.deepEqual([...seen, cluster.requests()], Array(5).fill({ leave: "true" }));
  });

  it("needs no delivery from the last cluster", async (t) => {
    const cluster = await startCluster(t, { clusters: [], delivered: false });
    actInSteps(cluster, [{ phase: "left" }]);
    await expectResult(cluster.kgctl("leave"), 0, /has left/);
  });

  it("says why it timed out, and keeps the request", async (t) => {
    const cluster = await startCluster(t, { phase: "left", delivered: false });
    await expectResult(cluster.kgctl("leave --timeout=1ms"), 1, /timed out: no other cluster has received/);
    cluster.renewLease(700);
    await expectResult(cluster.kgctl("leave --timeout=1ms"), 1, /timed out: no pod runs/);
    assert.deepEqual(cluster.requests(), { leave: "true" });
  });

  for (const [phase, code, pattern] of [
    ["accepted", 0, /has joined the mesh again/],
    ["blocked", 1, /returned, but is blocked/],
  ] as const) {
    it(`--undo withdraws the request, and reports that the cluster is ${phase}`, async (t) => {
      const cluster = await startCluster(t, { phase: "left" });
      cluster.put("configmaps", "meshmesh-requests", { data: { leave: "true", "forget.x": "" } });
      actInSteps(cluster, [{ phase }]);
      await expectResult(cluster.kgctl("leave --undo"), code, pattern);
      assert.deepEqual(cluster.requests(), { "forget.x": "" });
    });
  }
});

describe("kgctl meshmesh evict", { concurrency: true }, () => {
  const lost = peer("c", 3, { reachable: false });
  const evicted = { ...lost, admission: "evicted", entry: "absent" } as const;
  const namesake = peer("new c", 3, { admission: "blocked", entry: "absent" }, { name: "c" });

  it("waits for the delivery, and then withdraws the request", async (t) => {
    const cluster = await startCluster(t, { clusters: [peer("b", 2), lost] });
    const seen = actInSteps(cluster, [
      {},
      { clusters: [peer("b", 2), evicted], delivered: false },
      { delivered: true },
    ]);
    await expectResult(cluster.kgctl("evict c"), 0, /^Evicted c /);
    assert.deepEqual([seen, cluster.requests()], [Array(3).fill({ [`evict.${lost.record.key}`]: "c" }), {}]);
  });

  it("needs the key if two clusters have the name, also after one is evicted", async (t) => {
    const cluster = await startCluster(t, { clusters: [lost, namesake] });
    await expectResult(
      cluster.kgctl("evict c"),
      1,
      /2 clusters are named c; choose with --key=.* \(blocked\)/,
    );
    actInSteps(cluster, [{ clusters: [evicted, { ...namesake, admission: "accepted", entry: "written" }] }]);
    await expectResult(cluster.kgctl(`evict c --key=${lost.record.key.slice(0, 8)}`), 0, /^Evicted c /);
    await expectResult(cluster.kgctl("evict c --force"), 1, /2 clusters are named c/);
  });

  it("forgets an entry without a record", async (t) => {
    const cluster = await startCluster(t, { orphans: ["old"] });
    const seen = actInSteps(cluster, [{ orphans: [] }]);
    await expectResult(cluster.kgctl("evict old"), 0, /Removed the entry of old/);
    assert.deepEqual([seen, cluster.requests()], [[{ "forget.old": "" }], {}]);
  });

  it("refuses what is probably a mistake, without writing", async (t) => {
    const cluster = await startCluster(t, { clusters: [peer("berlin", 2), lost] });
    await expectResult(cluster.kgctl("evict berlin"), 1, /berlin is reachable/);
    await expectResult(cluster.kgctl("evict berlim"), 1, /no cluster is named berlim.*berlin/);
    await expectResult(cluster.kgctl("evict a"), 1, /a is this cluster/);
    await expectResult(cluster.kgctl("evict c --key=?"), 1, /no cluster named c has the key/);
    cluster.renewLease(700);
    await expectResult(cluster.kgctl("evict c"), 1, /unknown whether c is reachable/);
    cluster.publish({ phase: "blocked" });
    await expectResult(cluster.kgctl("evict c --force"), 1, /only an accepted cluster can evict/);
    assert.deepEqual(
      cluster.memory.requests.filter((request) => !request.startsWith("get")),
      [],
    );
  });

  it("evicts a reachable cluster with --force", async (t) => {
    const cluster = await startCluster(t);
    actInSteps(cluster, [{ clusters: [evicted] }]);
    await expectResult(cluster.kgctl("evict c --force"), 0, /^Evicted c /);
  });

  it("completes names", async (t) => {
    const cluster = await startCluster(t, { clusters: [peer("b", 2), evicted], orphans: ["old"] });
    const words = ["__complete", "meshmesh", "evict", `--kubeconfig=${cluster.kubeconfig}`, ""];
    await expectResult(cluster.run(words), 0, /^b\nold\n:4\n$/);
  });
});
