/** Programs and hosts that die, sleep and come back. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, fingerprint } from "../../../../src/lab/index.ts";
import { eventually, FaultMesh, touchedPeers, untilReady } from "./mesh.ts";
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
const BESIDE_S1 = [["h1", "n2"]] as const;

describe("programs and hosts of a mesh", () => {
  let mesh: FaultMesh;

  before(async () => {
    mesh = await FaultMesh.up();
  });

  after(() => mesh?.down());

  test(TABLE["agent-killed"].fault, async (t) => {
    const n1 = mesh.host("n1");
    const before = await fingerprint(n1);
    await mesh.judge(t, "agent-killed", { through: THROUGH_N1, elsewhere: [] }, async () => {
      await n1.restartKg();
      await untilReady(n1);
    });
    assert.equal(await fingerprint(n1), before);
  });

  test(TABLE["agent-upgraded"].fault, async (t) => {
    const s1 = mesh.host("s1");
    const before = await fingerprint(s1);
    await mesh.judge(t, "agent-upgraded", { through: THROUGH_S1, elsewhere: BESIDE_S1 }, async () => {
      await s1.stopKg();
      await sleep(3_000);
      await s1.startKg();
      await untilReady(s1);
    });
    assert.equal(await fingerprint(s1), before);
  });

  test(TABLE["tunnel-killed"].fault, async (t) => {
    for (const [node, ways] of [
      ["s1", { through: THROUGH_S1, elsewhere: BESIDE_S1 }],
      ["h1", { through: [["n2", "h1"]], elsewhere: [["n2", "s1"]] }],
    ] as const) {
      await mesh.judge(t, "tunnel-killed", ways, async () => {
        await applyFault(mesh.lab, { fault: "kill", host: node, process: "wireguard-go" });
      });
      await mesh.settle();
    }
  });

  test(TABLE["host-rebooted"].fault, async (t) => {
    for (const [node, from, beside] of [
      ["s1", "n2", ["n2", "h1"]],
      ["h1", "n2", ["n2", "s1"]],
      ["n2", "s1", ["s1", "h1"]],
    ] as const) {
      const elsewhere = await mesh.stream(beside);
      await reboot(mesh, node);
      await mesh.judge(t, "host-rebooted", { through: [[from, node]], elsewhere: [] }, async () => {});
      assert.equal((await elsewhere.stop()).lost, 0, `${node} rebooted: ${beside.join(" to ")}`);
      await mesh.settle();
    }
  });

  test(`${TABLE["agent-paused"].fault}; ${TABLE["agent-paused-long"].fault}`, async (t) => {
    let wake = async (): Promise<void> => {};
    const before = await mesh.devices();
    const key = (await mesh.annotation("s1", "key")) ?? "";
    const knows = async () => (await mesh.devices()).get("n1")?.has(key) === true;
    await mesh.judge(t, "agent-paused", { through: THROUGH_S1, elsewhere: BESIDE_S1 }, async () => {
      wake = await applyFault(mesh.lab, { fault: "pause", host: "s1" });
      await sleep(25_000);
    });
    assert.deepEqual(touchedPeers(before, await mesh.devices()), []);
    const elsewhere = await mesh.stream(BESIDE_S1[0]);
    await eventually("s1 counts as gone", async () => !(await knows()), 90_000);
    await wake();
    await mesh.judge(t, "agent-paused-long", { through: THROUGH_S1, elsewhere: [] }, async () => {});
    assert.equal((await elsewhere.stop()).lost, 0);
  });
});

/** Without pods that are there before kg's process: nothing of kg's could close those (decision 12). */
async function reboot(mesh: FaultMesh, node: string): Promise<void> {
  const [host, pod] = [mesh.host(node), mesh.pod(node)];
  await host.removePod(pod.name);
  await host.reboot();
  await eventually(`${node} is closed`, async () =>
    /unreachable/.test(await host.run(["ip", "route", "show", "table", "all"])),
  );
  await host.addPod(pod.name);
  assert.equal(mesh.pod(node).address, pod.address);
}
