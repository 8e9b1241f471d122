/** A few drawn networks. They mostly wait, so they run at once. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { assertSound, runSeed } from "./seeded.ts";

/** Choose these again after changing the generator. */
const NETWORKS = [
  { seed: 12, what: "two homes punch holes, and a location is behind 1:1 NAT", needsRelay: false },
  {
    seed: 47,
    what: "two homes are behind symmetric NAT, and the only reachable node joins last",
    needsRelay: true,
  },
  { seed: 40, what: "a dual-stack full mesh has two nodes behind one router", needsRelay: false },
];

describe("seeded networks", { concurrency: true }, () => {
  for (const { seed, what, needsRelay } of NETWORKS) {
    test(`seed ${seed}: ${what}`, async () => {
      const outcome = await runSeed(seed);
      assertSound(seed, outcome);
      assert.equal(outcome.named, 0);
      if (needsRelay) assert.ok(outcome.isRelayed);
    });
  }
});
