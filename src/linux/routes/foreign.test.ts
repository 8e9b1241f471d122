import assert from "node:assert/strict";
import test from "node:test";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { PacedReports } from "./foreign.ts";

test("constant changes are reported twice a minute, and an isolated one at once", async () => {
  const clock = createFakeClock();
  let count = 0;
  const reports = new PacedReports(clock, () => count++);
  const churn = async (seconds: number) => {
    count = 0;
    for (let i = 0; i < seconds; i++) {
      reports.changed();
      await clock.advance(1_000);
    }
    return count;
  };
  assert.ok((await churn(60)) < 10);
  assert.equal(await churn(120), 4);
  await clock.advance(90_000);
  assert.equal(await churn(1), 1);
});
