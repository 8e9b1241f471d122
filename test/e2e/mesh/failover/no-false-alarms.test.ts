/** An agent that does not respond is no reason to fail over while its host forwards. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertNoLoss, FailoverMesh } from "./support.ts";

describe("a gateway whose data plane works", () => {
  let mesh: FailoverMesh;
  before(async () => {
    mesh = await FailoverMesh.start();
  });
  after(() => mesh?.stop());

  for (const fault of ["pause", "busy"] as const) {
    test(`keeps leading, without loss, during the fault ${fault}`, async () => {
      const disruption = await mesh.measure(async () => {
        const heal = await mesh.fault({ fault, host: "a1" });
        await sleep(3000);
        await heal();
      });
      assertNoLoss(disruption);
      assert.equal(await mesh.leader("a"), "a1");
    });
  }
});
