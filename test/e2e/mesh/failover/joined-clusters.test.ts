/** A cluster with a single location fails over, and the cluster that is joined to it follows. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { JoinedPair } from "./joined-clusters.ts";
import { assertRecovered, GATEWAY_FAULTS } from "./support.ts";

describe("two joined clusters of one location each", () => {
  let pair: JoinedPair;
  before(async () => {
    pair = await JoinedPair.start();
  });
  after(() => pair?.stop());

  for (const fault of ["firewall that drops forwarding", "dead machine"] as const) {
    test(`traffic between them survives a leader's ${fault}`, async (t) => {
      const { heal, ...disruption } = await pair.disruptLeader(GATEWAY_FAULTS[fault]);
      t.diagnostic(JSON.stringify(disruption));
      await heal();
      assertRecovered(disruption);
      assert.notEqual(disruption.lost, 0, "the fault had no effect");
      const carriers = (await pair.peersIn("one")).filter(({ allowedIPs }) =>
        allowedIPs.includes("10.12.2.0/24"),
      );
      assert.deepEqual(
        carriers.map(({ name }) => name),
        ["all--two--two-1"],
        "the healthy cluster failed over",
      );
    });
  }
});
