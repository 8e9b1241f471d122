import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "./clock.ts";
import { Slices } from "./slices.ts";

/** Runs 25 steps of this duration. Returns how many had run when the event loop got its turn. */
async function stepsBeforeOtherWork(stepMs: number): Promise<number> {
  let done = 0;
  function* work() {
    for (; done < 25; done++) yield;
    return "result";
  }
  const other = new Promise<number>((resolve) => setImmediate(() => resolve(done)));
  const slices = new Slices({ ...systemClock, elapsed: () => done * stepMs });
  assert.equal(await slices.run(work()), "result");
  return other;
}

test("lets the event loop run after a slice of 10 ms, and does not interrupt shorter work", async () => {
  assert.equal(await stepsBeforeOtherWork(2), 5);
  assert.equal(await stepsBeforeOtherWork(0.1), 25);
});

test("abandons the work if the caller objects to the next step", async () => {
  let done = 0;
  function* endless() {
    for (; ; done++) yield;
  }
  const running = new Slices(systemClock).run(endless(), () => assert.ok(done < 3, "cancelled"));
  await assert.rejects(running, /cancelled/);
  assert.equal(done, 3);
});
