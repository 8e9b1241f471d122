/** Agents that stop checking in for longer than the 60 s after which a node is stale. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentStatus } from "../../../../src/status/index.ts";
import { assertNoLoss, FailoverMesh } from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

describe("a node whose agent is late", () => {
  let mesh: FailoverMesh;
  before(async () => {
    mesh = await FailoverMesh.start({ sizes: { a: 3, b: 1, c: 2 } });
    await mesh.settle();
  });
  after(() => mesh?.stop());

  test("stays in the mesh without loss while its machine answers, and a dead one leaves", async () => {
    const disruption = await mesh.measure(async () => {
      for (const host of ["a1", "b1"]) await mesh.fault({ fault: "pause", host });
      await mesh.fault({ fault: "power-off", host: "c2" });
      await sleep(68_000);
    }, [mesh.pod("a3"), mesh.pod("b1")]);
    assertNoLoss(disruption);
    assert.equal(await mesh.leader("a", "c1"), "a1");
    // An agent whose own check-in is 2 s late suspects an outage, and gives the others another minute.
    await eventually(async () => {
      const status: AgentStatus = JSON.parse(await mesh.network.page("a3", "/status"));
      const problems = status.mesh?.problems ?? [];
      const liveness = problems.filter(({ reason }) => reason === "node-late" || reason === "node-stale");
      assert.deepEqual(liveness.map(({ object, reason }) => `${object.name} ${reason}`).sort(), [
        "a1 node-late",
        "b1 node-late",
        "c2 node-stale",
      ]);
    }, 70_000);
  });
});
