/**
 * Runs the benchmarks' disruptions against the demo mesh on kernel WireGuard. It checks loss, needless
 * changes and leaks, but not time or CPU, because the machine is emulated.
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { withoutApi } from "../../../../bench/mesh/api-outage.ts";
import { DemoMesh, metricOf } from "../../../../bench/mesh/demo-mesh.ts";
import { deleteLink, killAgent, lookAtRest } from "../../../../bench/mesh/disruptions.ts";
import { changeObjects } from "../../../../bench/mesh/object-changes.ts";
import { describeFailures, fingerprint, scaledTimeout } from "../../../../src/lab/index.ts";
import { pollUntil } from "../../../../src/lab/wait.ts";
import { ANNOTATIONS, type NodeObject } from "../../../../src/mesh/index.ts";
import { assertCleanUpRemovesLink, describeEncapsulation } from "./encapsulation.ts";

/** Milliseconds; four resync periods. */
const IDLE_MS = 12_000;

/** Seconds. A longer outage would test the agent further, but not the kernel driver. */
const OUTAGE_SECONDS = 15;

/**
 * Three nodes (`MAX_REPORTERS`) publish the endpoint of the node behind NAT. A standby learns it only at its first
 * handshake, on which no path depends.
 */
function areEndpointsPublished(nodes: readonly NodeObject[]): boolean {
  const reporters = nodes
    .filter(({ metadata }) => (metadata.annotations?.[ANNOTATIONS.discoveredEndpoints] ?? "{}") !== "{}")
    .map(({ metadata }) => metadata.name);
  return reporters.sort().join() === "north-1,north-2,south-1";
}

describe("a mesh on kernel WireGuard", () => {
  let mesh: DemoMesh;
  let capture: Awaited<ReturnType<DemoMesh["captureLeaks"]>>;

  before(async () => {
    mesh = await DemoMesh.build({ wireguard: "kernel" });
    capture = await mesh.captureLeaks();
  });

  after(() => mesh?.stop());

  test("all paths come up, and no host runs a wireguard-go", async () => {
    const { failed } = await mesh.start(() => ["--resync-period=3s"]);
    assert.equal(describeFailures(failed), "");
    const daemons = mesh.lab.nodes.flatMap((node) => node.processes("wireguard-go"));
    assert.deepEqual(daemons, []);
  });

  test("an idle agent changes nothing on its host or Node", async () => {
    const nodes = async () =>
      (await mesh.lab.controlPlane.objects()).items.filter(({ kind }) => kind === "Node");
    const describeNodes = async () =>
      JSON.stringify((await nodes()).map(({ metadata }) => [metadata.name, metadata.annotations]));
    const isPublished = async () => areEndpointsPublished(await nodes());
    assert.ok(await pollUntil(isPublished, { timeoutMs: 30_000, intervalMs: 500 }), await describeNodes());
    await mesh.settle({ claims: true });
    const before = await describeNodes();
    const { applies, publishes, extraCheckIns } = await lookAtRest(mesh, IDLE_MS);
    const counts = { applies, publishes, extraCheckIns };
    assert.deepEqual(
      counts,
      { applies: 0, publishes: 0, extraCheckIns: 0 },
      `${JSON.stringify(counts)}\nbefore: ${before}\nafter: ${await describeNodes()}`,
    );
  });

  test("killing an agent loses no ping and rewrites nothing on its host or Node", async () => {
    // A leader and a follower.
    for (const node of ["north-1", "north-2"])
      assert.deepEqual(await killAgent(mesh, node), { lost: 0, rewritten: 0 }, node);
  });

  test("an API server outage loses no ping, removes no peer, and leaves the agents ready", async () => {
    assert.deepEqual(await withoutApi(mesh, OUTAGE_SECONDS), { lost: 0, peersRemoved: 0, notReady: 0 });
  });

  test("a flushed firewall and a deleted route are restored", async () => {
    const node = mesh.lab.host("south-1");
    const intact = await fingerprint(node);
    const applies = () => metricOf(node, "kilomesh_applies_total");
    for (const damage of ["nft flush ruleset", "ip route del 10.244.1.0/24 dev kilo0"]) {
      const before = await applies();
      await node.run(damage.split(" "));
      const end = Date.now() + scaledTimeout(5_000);
      // The repair may finish before the damage can be observed, so wait for the counter too.
      while ((await applies()) === before || (await fingerprint(node)) !== intact) {
        assert.ok(Date.now() < end, `not repaired after: ${damage}`);
        await sleep(100);
      }
    }
  });

  test("a deleted link is re-created, and all paths recover", async () => {
    await deleteLink(mesh, "south-1");
    await mesh.settle();
  });

  test("changing one object leaves the other WireGuard peers untouched", async () => {
    assert.deepEqual(await changeObjects(mesh), []);
  });

  describeEncapsulation(() => mesh);

  test("no unencrypted packet was seen between locations during these tests", async () => {
    assert.deepEqual(await capture.stop(), []);
  });

  // After the capture: without its routes, the node answers its neighbour's path checks by the default route.
  test("clean-up removes the IPIP link", () => assertCleanUpRemovesLink(mesh.lab.host("north-2")));
});
