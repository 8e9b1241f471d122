/** Restarts, failures and changes beside real flanneld. Pods keep sending, and none of it may be unencrypted. */
import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";
import { deleteNode, register } from "../../../src/lab/faults/node-object.ts";
import { type Capture, fingerprint, type LabHost, waitUntilSettled } from "../../../src/lab/index.ts";
import type { PingStream } from "../../../src/lab/probes/stream.ts";
import { pollUntil } from "../../../src/lab/wait.ts";
import { ROUTE_PROTOCOL } from "../../../src/mesh/index.ts";
import { captureUnencrypted } from "../add-on/traffic.ts";
import { FlannelCluster } from "./cluster.ts";
import { Flanneld } from "./flanneld.ts";
import { flannelScenario } from "./scenario.ts";

describe("changes beside flanneld", () => {
  let cluster: FlannelCluster;
  let flanneld: Flanneld;
  let capture: Capture;
  let streams: PingStream[];
  const host = (name: string) => cluster.lab.host(name);
  const north = () => [host("north-1"), host("north-2")];

  before(async () => {
    cluster = await FlannelCluster.start(flannelScenario("flannel-changes", { southNodes: 3 }));
    await deleteNode(cluster.lab, "south-3");
    cluster.nodes = cluster.nodes.filter(({ name }) => name !== "south-3");
    flanneld = new Flanneld(cluster.lab, "nft");
    await Promise.all([flanneld.start(cluster.nodes), cluster.startAgents()]);
    await cluster.connectPeers();
    await cluster.assertAllPaths();
  });
  after(() => cluster?.stop());

  beforeEach(async () => {
    capture = await captureUnencrypted(cluster.lab);
    const stream = (from: string, to: string) =>
      cluster.lab.stream(host(from).pods[0] ?? assert.fail(), cluster.pod(to).address);
    streams = await Promise.all([stream("north-1", "south-2"), stream("north-2", "south-1")]);
  });
  afterEach(async () => {
    await Promise.all(streams.map((stream) => stream.discard()));
    assert.deepEqual((await capture.stop()).slice(0, 10), []);
  });

  test("flanneld restarts, and no agent has anything to repair", async () => {
    const applies = () => Promise.all(cluster.nodes.map((node) => metric(node, "kilomesh_applies_total")));
    const earlier = await applies();
    await flanneld.start(cluster.nodes);
    await cluster.assertAllPaths();
    assert.deepEqual(await applies(), earlier);
  });

  test("the agents restart", async () => {
    await Promise.all(cluster.nodes.map((node) => node.restartKg()));
    await cluster.assertAllPaths();
  });

  test("flannel.1 is recreated on a leader and on a follower", async () => {
    const nodes = [host("south-1"), host("north-2")];
    for (const node of nodes) {
      await flanneld.stop(node);
      await node.run(["ip", "link", "del", "flannel.1"]);
    }
    await cluster.assertClosed(["north-2"], ["south-1", "south-2"]);
    await flanneld.start(nodes);
    await cluster.assertAllPaths();
  });

  test("traffic does not fall back to flannel if the WireGuard link dies, or our routes vanish too", async () => {
    await Promise.all(north().map((node) => node.stopKg()));
    await host("north-1").execute(["ip", "link", "del", "kilo0"]);
    await cluster.assertClosed(["north-1", "north-2"], ["south-1", "south-2"]);
    for (const node of north()) await node.run(["ip", "route", "flush", "protocol", `${ROUTE_PROTOCOL}`]);
    await cluster.assertClosed(["north-1", "north-2"], ["south-1", "south-2"]);
    // A standby drops the pods' packets before flannel can encapsulate them.
    assert.notEqual(await drops(host("north-2"), "exceptions"), 0);
    await cluster.startAgents(north());
    // Only routes protect the traffic to Peers, so none may be sent before they are back.
    for (const node of north()) await waitForMetric(node, "kilomesh_applies_total", 1);
    await cluster.assertAllPaths();
  });

  test("a leader and a follower reboot", async () => {
    for (const node of [host("south-1"), host("south-2")]) {
      await node.reboot();
      await cluster.connectLans();
      await flanneld.start([node]);
    }
    await cluster.assertAllPaths();
  });

  test("the leader changes", async () => {
    const annotations = { "kilo.squat.ai/leader": "true" };
    await cluster.lab.controlPlane.patchNode("north-2", { metadata: { annotations } });
    await waitUntilSettled(cluster.nodes, { leaders: ["north-2"], paths: [] });
    await cluster.connectPeers();
    await cluster.assertAllPaths();
  });

  test("a node joins while the agents of the other location are down", async () => {
    await Promise.all(north().map((node) => node.stopKg()));
    const earlier = await Promise.all(north().map((node) => drops(node, "overlay")));
    await register(cluster.lab, "south-3");
    await flanneld.start([host("south-3")]);
    for (const [at, node] of north().entries()) {
      const hasRoute = async () => (await node.run(["ip", "route"])).includes("10.244.23.0/24");
      assert.ok(await pollUntil(hasRoute, { timeoutMs: 30_000, intervalMs: 200 }));
      await cluster.assertClosed([node.name], ["south-3"]);
      assert.notEqual(await drops(node, "overlay"), earlier[at]);
    }
    cluster.nodes = cluster.lab.nodes;
    await cluster.startAgents([...north(), host("south-3")]);
    await cluster.connectPeers();
    await cluster.assertAllPaths();
  });

  test("reconciles with nothing to do change nothing", async () => {
    await Promise.all(cluster.nodes.map((node) => node.stopKg()));
    await cluster.startAgents(cluster.nodes, ["--resync-period=1s"]);
    for (const node of cluster.nodes) await waitForMetric(node, "kilo_reconciles_total", 3);
    await waitUntilSettled(cluster.nodes, { paths: [] });
    const checks = cluster.nodes.map(async (node) => {
      const state = () => Promise.all([fingerprint(node), metric(node, "kilomesh_kernel_calls_total")]);
      const earlier = await state();
      await waitForMetric(node, "kilo_reconciles_total", (await metric(node, "kilo_reconciles_total")) + 3);
      assert.deepEqual(await state(), earlier);
      assert.equal((await (await node.prober()).http("http://127.0.0.1:1107/health")).status, 200);
    });
    await Promise.all(checks);
  });
});

/** NaN if the agent does not respond. */
async function metric(node: LabHost, name: string): Promise<number> {
  const { body } = await (await node.prober()).http("http://127.0.0.1:1107/metrics");
  return Number(new RegExp(`^${name} (\\d+)`, "m").exec(body)?.[1]);
}

async function waitForMetric(node: LabHost, name: string, minimum: number): Promise<void> {
  const isReached = async () => (await metric(node, name)) >= minimum;
  assert.ok(await pollUntil(isReached, { timeoutMs: 60_000, intervalMs: 300 }), `${name} on ${node.name}`);
}

async function drops(node: LabHost, name: "overlay" | "exceptions"): Promise<number> {
  const chain = await node.run(["nft", `list chain inet kilomesh ${name}`]);
  return Number(/counter packets (\d+)/.exec(chain)?.[1] ?? assert.fail(chain));
}
