/** Agents, tunnel processes and hosts that are killed, paused or restarted. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, fingerprint, isNeighbourCheckReply, waitUntilReady } from "../../../../src/lab/index.ts";
import { eventually, FaultMesh, resetPeers } from "./mesh.ts";
import { TABLE } from "./table.ts";

/** n1 leads and forwards for n2. */
const THROUGH_N1 = [
  ["n2", "s1"],
  ["h1", "n2"],
] as const;
const THROUGH_S1 = [
  ["n2", "s1"],
  ["s1", "h1"],
] as const;
const AVOIDING_S1 = [["h1", "n2"]] as const;

describe("process and host failures", () => {
  let mesh: FaultMesh;

  before(async () => {
    mesh = await FaultMesh.up();
  });

  after(() => mesh?.down((packet) => isNeighbourCheckReply(packet, mesh.lab.scenario)));

  test(TABLE["agent-killed"].fault, async (t) => {
    const n1 = mesh.host("n1");
    const before = await fingerprint(n1);
    await mesh.assertLoss(t, "agent-killed", { through: THROUGH_N1, elsewhere: [] }, async () => {
      await n1.restartKg();
      await waitUntilReady(n1);
    });
    assert.equal(await fingerprint(n1), before);
  });

  test(TABLE["agent-upgraded"].fault, async (t) => {
    const s1 = mesh.host("s1");
    const before = await fingerprint(s1);
    await mesh.assertLoss(t, "agent-upgraded", { through: THROUGH_S1, elsewhere: AVOIDING_S1 }, async () => {
      await s1.stopKg();
      await sleep(3_000);
      await s1.startKg();
      await waitUntilReady(s1);
    });
    assert.equal(await fingerprint(s1), before);
  });

  test(TABLE["tunnel-killed"].fault, async (t) => {
    for (const [node, flows] of [
      ["s1", { through: THROUGH_S1, elsewhere: AVOIDING_S1 }],
      ["h1", { through: [["n2", "h1"]], elsewhere: [["n2", "s1"]] }],
    ] as const) {
      await mesh.assertLoss(t, "tunnel-killed", flows, async () => {
        await applyFault(mesh.lab, { fault: "kill", host: node, process: "wireguard-go" });
      });
      await mesh.settle();
    }
  });

  test(TABLE["host-rebooted"].fault, async (t) => {
    for (const [node, from, unaffected] of [
      ["s1", "n2", ["n2", "h1"]],
      ["h1", "n2", ["n2", "s1"]],
      ["n2", "s1", ["s1", "h1"]],
    ] as const) {
      const elsewhere = await mesh.stream(unaffected);
      await reboot(mesh, node);
      await mesh.assertLoss(t, "host-rebooted", { through: [[from, node]], elsewhere: [] }, async () => {});
      assert.equal((await elsewhere.stop()).lost, 0, `${node} rebooted: ${unaffected.join(" to ")}`);
      await mesh.settle();
    }
  });

  test(`${TABLE["agent-paused"].fault}; ${TABLE["agent-paused-long"].fault}`, async (t) => {
    let resume = async (): Promise<void> => {};
    const before = await mesh.devices();
    const observer = await mesh.host("n1").prober();
    const isStale = async () =>
      (await observer.http("http://127.0.0.1:1107/status")).body.includes('"node-stale"');
    await mesh.assertLoss(t, "agent-paused", { through: THROUGH_S1, elsewhere: AVOIDING_S1 }, async () => {
      resume = await applyFault(mesh.lab, { fault: "pause", host: "s1" });
      await sleep(25_000);
    });
    assert.deepEqual(resetPeers(before, await mesh.devices()), []);
    const elsewhere = await mesh.stream(AVOIDING_S1[0]);
    // A node stays in the mesh while it answers its neighbours' probes.
    const unblock = await applyFault(mesh.lab, {
      fault: "block",
      host: "s1",
      match: "icmp type echo-request",
    });
    await eventually("s1 is stale", isStale, 90_000);
    await unblock();
    await resume();
    await mesh.assertLoss(t, "agent-paused-long", { through: THROUGH_S1, elsewhere: [] }, async () => {});
    assert.equal((await elsewhere.stop()).lost, 0);
  });
});

/**
 * Reboots a node and starts its pod only after the agent has installed its unreachable routes. Nothing can
 * block the traffic of a pod that starts before the agent.
 */
async function reboot(mesh: FaultMesh, node: string): Promise<void> {
  const [host, pod] = [mesh.host(node), mesh.pod(node)];
  await host.removePod(pod.name);
  await host.reboot();
  await eventually(`${node} has its unreachable routes`, async () =>
    /unreachable/.test(await host.run(["ip", "route", "show", "table", "all"])),
  );
  await host.addPod(pod.name);
  assert.equal(mesh.pod(node).address, pod.address);
}
