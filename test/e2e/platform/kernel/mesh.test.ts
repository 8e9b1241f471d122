/**
 * The demo's mesh on the kernel's WireGuard, disturbed in one way after the other: what may be lost, touched or seen in clear is nothing, as
 * `make prove` has it with wireguard-go. Seconds and CPU are not looked at: the machine is emulated.
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { withoutApi } from "../../../../bench/mesh/api-outage.ts";
import { DemoMesh, metricOf } from "../../../../bench/mesh/demo-mesh.ts";
import { deleteLink, killAgent, lookAtRest } from "../../../../bench/mesh/disruptions.ts";
import { changeObjects } from "../../../../bench/mesh/object-changes.ts";
import { describeFailures, fingerprint, patient, waitUntilStill } from "../../../../src/lab/index.ts";
import { describeEncapsulation } from "./encapsulation.ts";

/** Milliseconds of rest: four resyncs. */
const REST = 12_000;

/** Seconds that the API server is away: more of it would show more of kg, but no more of the kernel. */
const AWAY = 15;

describe("a mesh on the kernel's WireGuard", () => {
  let mesh: DemoMesh;
  let wires: Awaited<ReturnType<DemoMesh["captureLeaks"]>>;

  before(async () => {
    mesh = await DemoMesh.build({ wireguard: "kernel" });
    wires = await mesh.captureLeaks();
  });

  after(() => mesh?.stop());

  test("all paths come up, and no host runs a wireguard-go", async () => {
    const { failed } = await mesh.start(() => ["--resync-period=3s"]);
    assert.equal(describeFailures(failed), "");
    const daemons = mesh.lab.nodes.flatMap((node) => node.processes("wireguard-go"));
    assert.deepEqual(daemons, []);
    await waitUntilStill(mesh.lab.nodes);
  });

  test("at rest: no pass changes a host, and nothing is published", async () => {
    const { applies, publishes, extraCheckIns } = await lookAtRest(mesh, REST);
    assert.deepEqual({ applies, publishes, extraCheckIns }, { applies: 0, publishes: 0, extraCheckIns: 0 });
  });

  test("kill -9 kg: no ping is lost, and nothing is rewritten on host and Node", async () => {
    // One that leads, and one that does not.
    for (const node of ["north-1", "north-2"])
      assert.deepEqual(await killAgent(mesh, node), { lost: 0, rewritten: 0 }, node);
  });

  test("the API server is away: no ping is lost, no peer removed, and all agents stay ready", async () => {
    assert.deepEqual(await withoutApi(mesh, AWAY), { lost: 0, peersRemoved: 0, notReady: 0 });
  });

  test("a flushed firewall and a deleted route are back as they were", async () => {
    const node = mesh.lab.host("south-1");
    const whole = await fingerprint(node);
    const applies = () => metricOf(node, "kilomesh_applies_total");
    for (const damage of ["nft flush ruleset", "ip route del 10.244.1.0/24 dev kilo0"]) {
      const before = await applies();
      await node.run(damage.split(" "));
      const end = Date.now() + patient(5_000);
      // It may be repaired before one can look.
      while ((await applies()) === before || (await fingerprint(node)) !== whole) {
        assert.ok(Date.now() < end, `still different: ${damage}`);
        await sleep(100);
      }
    }
  });

  test("a deleted link is made again, and all paths are ok", async () => {
    await deleteLink(mesh, "south-1");
    await waitUntilStill(mesh.lab.nodes);
  });

  test("one object changes: no other WireGuard peer is touched", async () => {
    assert.deepEqual(await changeObjects(mesh), []);
  });

  describeEncapsulation(() => mesh);

  test("from the start until here, nothing was seen in clear between places", async () => {
    assert.deepEqual(await wires.stop(), []);
  });
});
