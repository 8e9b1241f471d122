import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertFailover, assertRecovered, FailoverMesh, GATEWAY_FAULTS } from "../failover/support.ts";

const HOLD_MS = 10_000;

const OPTIONS = { sizes: { a: 3, b: 2 }, flags: [`--failover-hold=${HOLD_MS}ms`] };

/** Asserts that a1 takes over under traffic, but only after the hold time. */
async function assertHolds(mesh: FailoverMesh, arrive: () => Promise<unknown>): Promise<void> {
  const disruption = await mesh.measure(async () => {
    const started = performance.now();
    await arrive();
    await mesh.waitForLeader(["a1"], 60_000);
    assert.ok(performance.now() - started >= HOLD_MS, `it took over after ${performance.now() - started} ms`);
    await sleep(1000);
  });
  assertRecovered(disruption);
}

for (const name of ["dead machine", "firewall that drops forwarding"] as const) {
  test(`the preferred gateway takes back over a hold time after its repair: ${name}`, async (t) => {
    const mesh = await FailoverMesh.start(OPTIONS);
    t.after(() => mesh.stop());
    await mesh.dropInvalidPackets();
    await assertHolds(mesh, await assertFailover(mesh, GATEWAY_FAULTS[name]));
  });
}

test("a gateway that still forwards nothing does not take back over", async (t) => {
  const mesh = await FailoverMesh.start({ ...OPTIONS, flags: ["--failover-hold=2s"] });
  t.after(() => mesh.stop());
  await assertFailover(mesh, GATEWAY_FAULTS["firewall that drops forwarding"]);
  const { lost } = await mesh.measure(() => sleep(12_000));
  assert.equal(lost, 0);
});

test("a new preferred gateway takes over only after the hold time", async (t) => {
  const join = { fault: "join", host: "a1" } as const;
  const mesh = await FailoverMesh.start({ ...OPTIONS, scenario: { faults: [join] } });
  t.after(() => mesh.stop());
  await mesh.settle({ leaders: ["a2"], claims: true });
  await assertHolds(mesh, () => mesh.fault(join));
});
