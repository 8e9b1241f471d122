/** The faults that must not move a gateway, beyond those in ../failover. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { FaultSpec } from "../../../../src/lab/index.ts";
import { assertFailover, assertNoLoss, FailoverMesh, GATEWAY_FAULTS } from "../failover/support.ts";

const FAULT_MS = 6000;

/** The streams run from a1's pod, which none of these faults cuts off. */
async function assertHarmless(mesh: FailoverMesh, fault: FaultSpec): Promise<void> {
  await mesh.settle();
  const action = async () => {
    const heal = await mesh.fault(fault);
    await sleep(FAULT_MS);
    await heal();
    await sleep(2000);
  };
  assertNoLoss(await mesh.measure(action, [mesh.pod("a1"), mesh.pod("b2")]));
  assert.deepEqual([await mesh.leader("a"), await mesh.takeovers()], ["a1", 0]);
}

for (const size of [2, 3]) {
  test(`a standby with a broken link never takes over, in a location of ${size} nodes`, async (t) => {
    const mesh = await FailoverMesh.start({ sizes: { a: size, b: 2 } });
    t.after(() => mesh.stop());
    for (const name of ["cut LAN link", "dead LAN port with carrier", "cut uplink"] as const)
      await t.test(name, () => assertHarmless(mesh, GATEWAY_FAULTS[name]("a2")));
    await t.test("but it does when the gateway dies", async () => {
      await assertFailover(mesh, GATEWAY_FAULTS["dead machine"]);
    });
  });
}

test("an agent that does not respond causes no failover", async (t) => {
  const mesh = await FailoverMesh.start({ sizes: { a: 3, b: 2 } });
  t.after(() => mesh.stop());
  const faults = [
    ["busy", "a1"],
    ["stop", "a1"],
    ["pause", "a2"],
    ["kill", "a2"],
    ["pause", "b1"],
  ] as const;
  for (const [fault, host] of faults)
    await t.test(`${fault} ${host}`, () => assertHarmless(mesh, { fault, host }));
});

test("the loss of the only remote location causes no failover", async (t) => {
  const mesh = await FailoverMesh.start({ sizes: { a: 3, b: 1 } });
  t.after(() => mesh.stop());
  await mesh.settle();
  const heal = await mesh.fault({ fault: "drop", from: "b1", protocol: "udp" });
  await sleep(FAULT_MS);
  await heal();
  await mesh.network.assertReachable();
  assert.equal(await mesh.takeovers(), 0);
});
