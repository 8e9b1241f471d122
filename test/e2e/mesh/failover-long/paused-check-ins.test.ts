/** The lab has no node controller, so these tests mark Nodes as it would. They run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntilReady } from "../../../../src/lab/index.ts";
import { doctor, headlines } from "../../kgctl/doctor-support.ts";
import { kgctl } from "../../kgctl/support.ts";
import { release } from "../../release/compatibility/released.ts";
import {
  assertFailover,
  assertNoLoss,
  FailoverMesh,
  GATEWAY_FAULTS,
  NO_FAILBACK,
} from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

const FLAGS = ["--encapsulate=never", "--wireguard=userspace", NO_FAILBACK];
const PAUSING = [...FLAGS, "--check-ins=false"];

describe("paused check-ins", () => {
  let mesh: FailoverMesh;
  before(async () => {
    mesh = await FailoverMesh.start({ sizes: { a: 4, b: 2 }, flags: [NO_FAILBACK] });
    await mesh.settle();
  });
  after(() => mesh?.stop());

  async function nodes() {
    const { items } = await mesh.lab.controlPlane.objects();
    return items.map(({ metadata }) => ({
      version: metadata.resourceVersion,
      isPaused: Object(metadata.annotations)["kilo.squat.ai/last-seen"] === "1",
    }));
  }

  const untilPaused = (expected: boolean) =>
    eventually(async () => assert.ok((await nodes()).every(({ isPaused }) => isPaused === expected)), 45_000);

  async function rollOut(names: readonly string[], flags: readonly string[], command?: readonly string[]) {
    for (const host of names.map((name) => mesh.lab.host(name))) {
      await host.stopKg();
      await host.startKg({ ...host.kgOptions, flags, command });
      await waitUntilReady(host);
    }
  }

  test("begin without loss once all agents agree, and no Node is written", async () => {
    const disruption = await mesh.measure(async () => {
      await rollOut([...mesh.nodesOf("a"), ...mesh.nodesOf("b")], PAUSING);
      await untilPaused(true);
      const written = await nodes();
      await sleep(65_000);
      assert.deepEqual(await nodes(), written);
    });
    assertNoLoss(disruption);
    await mesh.lab.publishAgents();
    assert.deepEqual(headlines(await doctor(mesh.lab)), []);
    assert.match((await kgctl(mesh.lab, "status")).stdout, /Liveness: .* without check-ins/);
  });

  test("end without loss when two agents are rolled back to the last release", async () => {
    const disruption = await mesh.measure(async () => {
      await Promise.all(
        ["a1", "b2"].map((name) => rollOut([name], FLAGS, [`${release("6704dade")}/bin/kg`])),
      );
      await untilPaused(false);
      assert.match((await kgctl(mesh.lab, "status")).stdout, /because of the agents on a1, b2/);
      await rollOut(["a1", "b2"], PAUSING);
      await untilPaused(true);
    });
    assertNoLoss(disruption);
  });

  test("doctor reports a dead agent beside a live kubelet", async () => {
    await mesh.lab.host("b2").stopKg();
    const findings = headlines(await doctor(mesh.lab));
    assert.ok(
      findings.some((line) => /^(error|warning) agent-\S+ b2$/.test(line)),
      findings.join("\n"),
    );
    await rollOut(["b2"], PAUSING);
  });

  test("a standby takes over, and a location whose three gateways die elects another", async () => {
    await assertFailover(mesh, GATEWAY_FAULTS["dead machine"]);
    for (const host of ["a2", "a3"]) await mesh.fault({ fault: "power-off", host });
    const status = { conditions: [{ type: "Ready", status: "Unknown" }] };
    for (const name of ["a1", "a2", "a3"])
      await mesh.lab.controlPlane.api.expect(
        "PATCH",
        `/api/v1/nodes/${name}/status`,
        { status },
        "application/merge-patch+json",
      );
    await mesh.waitForLeader(["a4"], 90_000);
    await mesh.network.assertReachable("pod-a4 -> pod-b2");
    assert.deepEqual(await mesh.network.leaks(), []);
  });
});
