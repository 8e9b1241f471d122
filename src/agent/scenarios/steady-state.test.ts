/** A reconcile with nothing to do changes nothing in the kernel or the API. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { keyOf, nodeOf, peerOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers, threeNodes } from "../testing/harness.test-kit.ts";

describe("an agent in a steady state", () => {
  let harness: AgentHarness;

  beforeEach(() => {
    mockTimers();
    harness = new AgentHarness({
      peers: [peerOf("lap", { publicKey: keyOf(9), allowedIPs: ["10.5.0.1/32"] })],
    });
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("converges in one apply and one write", async () => {
    await harness.converge();
    assert.equal(harness.applied.length, 1);
    assert.equal(harness.cluster.writes.length, 1);
    assert.deepEqual(
      harness.device.peers.map(({ publicKey }) => publicKey).sort(),
      [keyOf(3), keyOf(9)].sort(),
    );
    const { cluster } = harness;
    assert.equal(cluster.annotationOf("a1", "endpoint"), "198.51.100.1:51820");
    assert.equal(cluster.annotationOf("a1", "internal-ip"), "10.0.1.1/24");
    assert.equal(cluster.annotationOf("a1", "key"), harness.publicKey);
    assert.match(
      cluster.nodes.get("a1")?.metadata.annotations?.["kilomesh.io/agent"] ?? "",
      /^1\.0\.0\+level3 \d+$/,
    );
  });

  it("reconciles only for its check-ins over 300 s, with no kernel change and no other write", async () => {
    await harness.converge();
    const before = harness.host.counters;
    const reconciles = harness.metric("kilo_reconciles_total");
    harness.agent.requestReconcile("a second reconcile");
    await harness.advance(300_000);
    assert.equal(harness.metric("kilo_reconciles_total") - reconciles, 11);
    assert.equal(harness.host.counters.mutations, before.mutations);
    assert.equal(harness.host.counters.applies, before.applies);
    assert.equal(harness.host.counters.cniWrites, before.cniWrites);
    assert.equal(harness.metric("kilomesh_applies_total"), 1);
    assert.equal(harness.metric('kilomesh_api_writes_total{kind="publish"}'), 1);
    assert.equal(harness.metric('kilomesh_api_writes_total{kind="checkin"}'), 10);
    assert.equal(harness.cluster.attempts, 11);
  });

  it("writes only last-seen and the agent annotation in a check-in", async () => {
    await harness.converge();
    await harness.advance(30_000);
    assert.deepEqual(Object.keys(harness.cluster.writes[1] ?? {}).sort(), [
      "kilo.squat.ai/last-seen",
      "kilomesh.io/agent",
    ]);
  });

  it("applies and writes nothing until both initial lists are complete", async () => {
    harness.cluster.synced = false;
    harness.agent.start();
    await harness.advance(65_000);
    assert.equal(harness.host.mutations, 0);
    assert.equal(harness.cluster.attempts, 0);
    assert.match(harness.agent.status.notReady.join(), /^sync: waiting for the first complete list/);
    harness.cluster.synced = true;
    harness.cluster.checkInOthers();
    harness.agent.requestReconcile("nodes");
    await harness.advance(1_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    assert.equal(harness.applied.length, 1);
  });

  it("starts the first reconcile as soon as the caches are synced, and debounces later ones", async () => {
    harness.agent.start();
    harness.agent.requestReconcile("nodes");
    await harness.advance(10, 10);
    assert.equal(harness.metric("kilo_reconciles_total"), 1);
    harness.agent.requestReconcile("peer lap");
    await harness.advance(90, 10);
    assert.equal(harness.metric("kilo_reconciles_total"), 1);
    await harness.advance(100, 10);
    assert.equal(harness.metric("kilo_reconciles_total"), 2);
  });

  it("handles a hundred requests within a second in two or three reconciles", async () => {
    await harness.converge();
    const before = harness.metric("kilo_reconciles_total");
    for (let request = 0; request < 100; request++) {
      harness.agent.requestReconcile("peer lap");
      await harness.advance(10);
    }
    await harness.advance(1_000);
    const reconciles = harness.metric("kilo_reconciles_total") - before;
    assert.ok(reconciles >= 2 && reconciles <= 3, `${reconciles} reconciles`);
  });

  it("changes nothing and rewrites no annotation after a restart", async () => {
    await harness.converge();
    const before = { ...harness.host.counters };
    const written = harness.cluster.writes.length;
    await harness.restart();
    await harness.advance(10_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    assert.equal(harness.host.mutations, before.mutations);
    assert.equal(harness.applied.length, 1);
    const rewritten = harness.cluster.writes.slice(written).flatMap((write) => Object.keys(write));
    assert.deepEqual(
      rewritten.filter((name) => !["kilo.squat.ai/last-seen", "kilomesh.io/agent"].includes(name)),
      [],
    );
  });

  it("removes nothing when it stops", async () => {
    await harness.converge();
    const routes = [...harness.host.kernel.routes.keys()];
    const { device } = harness;
    await harness.agent.stop();
    await harness.agent.stop();
    assert.deepEqual([...harness.host.kernel.routes.keys()], routes);
    assert.equal(harness.host.device, device);
  });

  it("batches fifty nodes that join within a second into one or two applies", async () => {
    await harness.converge();
    for (let number = 0; number < 50; number++) {
      harness.cluster.setNode(
        nodeOf({
          name: `c${number}`,
          location: "C",
          podCIDR: `10.244.${100 + number}.0/24`,
          key: keyOf(100 + number),
          endpoint: `192.0.2.${number + 1}:51820`,
          internalIP: `10.0.3.${number + 1}/24`,
        }),
      );
      await harness.advance(10);
    }
    await harness.advance(2_000);
    assert.ok(
      harness.applied.length >= 2 && harness.applied.length <= 3,
      `${harness.applied.length} applies`,
    );
    assert.equal(harness.device.peers.length, 3, "one more peer: the leader of C");
  });

  it("does not reconcile for the check-ins of other nodes", async () => {
    await harness.converge();
    const reconciles = harness.metric("kilo_reconciles_total");
    for (let number = 0; number < 100; number++) {
      harness.cluster.checkInOthers();
      await harness.advance(100);
    }
    assert.equal(harness.metric("kilo_reconciles_total") - reconciles, 0);
  });

  it("removes a node 60 s after its last check-in, and restores it at the next one", async () => {
    await harness.converge();
    harness.cluster.checkInOthers();
    harness.cluster.othersLive = false;
    harness.cluster.setPeer(peerOf("second", { publicKey: keyOf(10), allowedIPs: ["10.5.0.2/32"] }));
    await harness.advance(58_000);
    assert.ok(harness.peer(keyOf(3)));
    for (let second = 0; second < 5; second++) {
      harness.cluster.setPeer(
        peerOf("second", { publicKey: keyOf(10), allowedIPs: [`10.5.0.${3 + second}/32`] }),
      );
      await harness.advance(1_000);
    }
    assert.equal(harness.peer(keyOf(3)), undefined);
    harness.cluster.checkInOthers();
    await harness.advance(1_000);
    assert.ok(harness.peer(keyOf(3)));
  });

  it("detects a stale node when the only events are check-ins", async () => {
    await harness.converge();
    harness.cluster.othersLive = false;
    for (let second = 0; second < 70; second += 5) {
      harness.cluster.annotate("a2", { "kilo.squat.ai/last-seen": String(Math.floor(Date.now() / 1000)) });
      await harness.advance(5_000);
    }
    assert.equal(harness.peer(keyOf(3)), undefined);
  });

  it("configures the same host for any order of the nodes", async () => {
    await harness.converge();
    const reversed = new AgentHarness({
      nodes: threeNodes().reverse(),
      peers: [...harness.cluster.peers.values()],
    });
    await reversed.converge();
    assert.deepEqual(
      [...reversed.host.kernel.routes.keys()].sort(),
      [...harness.host.kernel.routes.keys()].sort(),
    );
    assert.deepEqual(reversed.host.firewall, harness.host.firewall);
    await reversed.agent.stop();
  });
});
