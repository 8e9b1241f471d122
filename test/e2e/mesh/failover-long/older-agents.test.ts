/** Failover needs every agent. Turning it off or on must not disturb traffic. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { key, node } from "../../../../src/mesh/fixtures.test-kit.ts";
import { CURRENT, release } from "../../release/compatibility/released.ts";
import {
  assertFailover,
  assertNoLoss,
  FailoverMesh,
  GATEWAY_FAULTS,
  NO_FAILBACK,
} from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

const RELEASED = release("36eba79");

describe("a mesh with an older agent", () => {
  let mesh: FailoverMesh;
  before(async () => {
    mesh = await FailoverMesh.start({ sizes: { a: 3, b: 2 }, flags: [NO_FAILBACK] });
    await mesh.dropInvalidPackets();
    await mesh.settle();
  });
  after(() => mesh?.stop());

  const replaceAgent = async (name: string, version: string) => {
    const host = mesh.lab.host(name);
    const flags = mesh.lab
      .host("a2")
      .kgOptions.flags?.filter((flag) => version === CURRENT || !flag.startsWith("--failover"));
    await host.stopKg();
    await host.startKg({ command: [`${version}/bin/kg`], flags });
  };

  /** Under the old rules, only leaders have peers, and only for each other. */
  const waitForOldRules = async () => {
    await eventually(async () => {
      assert.equal(await mesh.network.sh("a2", "wg show all peers"), "");
      assert.equal(await mesh.leader("a"), "a1");
    });
    await mesh.settle();
  };

  const assertSwitches = async (change: () => Promise<unknown>, settled: () => Promise<unknown>) =>
    assertNoLoss(
      await mesh.measure(async () => {
        await change();
        await settled();
        await sleep(1000);
      }),
    );

  for (const [role, name] of Object.entries({ standby: "b2", leader: "a1" })) {
    test(`turns failover off without loss when a ${role} is rolled back`, () =>
      assertSwitches(() => replaceAgent(name, RELEASED), waitForOldRules));

    test(`keeps a gateway that forwards nothing while that ${role} is old`, async () => {
      const heal = await mesh.fault(GATEWAY_FAULTS["firewall that drops forwarding"]("a1"));
      await sleep(4000);
      const leader = await mesh.leader("a");
      await heal();
      assert.equal(leader, "a1");
    });

    test(`turns failover on without loss when that ${role} is upgraded`, () =>
      assertSwitches(
        () => replaceAgent(name, CURRENT),
        () => mesh.settle(),
      ));
  }

  test("turns failover off and on without loss when a Kilo node comes and goes", async () => {
    const { api } = mesh.lab.controlPlane;
    const kilo = node({
      name: "kilo",
      key: key(7),
      location: "c",
      internalIP: "10.3.0.1/24",
      podCIDR: "10.244.99.0/24",
      endpoint: "203.0.113.99:51820",
      lastSeen: Math.floor(Date.now() / 1000),
      kilo: true,
    });
    await assertSwitches(
      () => api.expect("POST", "/api/v1/nodes", { apiVersion: "v1", kind: "Node", ...kilo }),
      waitForOldRules,
    );
    await assertSwitches(
      () => api.expect("DELETE", "/api/v1/nodes/kilo"),
      () => mesh.settle(),
    );
  });

  test("fails over again afterwards", async () => {
    const heal = await assertFailover(mesh, GATEWAY_FAULTS["cut uplink"]);
    await heal();
    await mesh.settle();
  });

  test("returns to the elected leader when an agent is rolled back after a failover", async (t) => {
    const { outage, recovered, connection } = await mesh.measure(async () => {
      await replaceAgent("b2", RELEASED);
      await waitForOldRules();
    });
    t.diagnostic(`outage of ${outage} ms`);
    assert.deepEqual({ recovered, connection }, { recovered: true, connection: "ok" });
  });
});
