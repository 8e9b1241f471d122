/** Faults that must not move the gateway. The tests run in order, and the last ones move it on purpose. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { FaultSpec } from "../../../../src/lab/index.ts";
import { assertNoLoss, assertRecovered, FailoverMesh, QUICK_FAILBACK } from "./support.ts";

/** Several times the failover timeout, also on a slow machine. */
const FAULT_MS = 4000;

const HARMLESS: Record<string, FaultSpec> = {
  "the gateway's agent is killed and restarted": { fault: "kill", host: "a1" },
  "the gateway's agent is paused": { fault: "pause", host: "a1" },
  "a standby's agent is busy": { fault: "busy", host: "a2" },
  "a standby's LAN port is dead": { fault: "isolate", host: "a2" },
};

describe("a gateway whose data plane works", () => {
  let mesh: FailoverMesh;
  before(async () => {
    mesh = await FailoverMesh.start({ sizes: { a: 3, b: 2 }, flags: [QUICK_FAILBACK] });
    await mesh.dropInvalidPackets();
    await mesh.settle();
  });
  after(() => mesh?.stop());

  for (const [name, fault] of Object.entries(HARMLESS)) {
    test(`keeps leading without loss while ${name}`, async () => {
      const disruption = await mesh.measure(async () => {
        const heal = await mesh.fault(fault);
        await sleep(FAULT_MS);
        await heal();
        await mesh.settle();
      });
      assertNoLoss(disruption);
      assert.equal(await mesh.leader("a"), "a1");
    });
  }

  test("was never replaced", async () => {
    assert.equal(await mesh.takeovers(), 0);
  });

  test("hands over when it is cordoned, and takes back over when it is uncordoned", async () => {
    const disruption = await mesh.measure(async () => {
      const uncordon = await mesh.fault({ fault: "cordon", host: "a1" });
      await mesh.settle({ leaders: ["a2"] });
      await uncordon();
      await mesh.settle({ leaders: ["a1"] });
    });
    assertRecovered(disruption);
  });
});
