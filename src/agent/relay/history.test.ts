import assert from "node:assert/strict";
import test from "node:test";
import { PathHistory } from "./history.ts";

const [DIRECT, RELAY] = [-1, 0];

/** The seconds until a relayed tunnel returns to a direct path that answers from `start` on. */
function secondsToReturn(history: PathHistory, start: number, answers = (_second: number) => true): number {
  for (let second = start; ; second += 2) {
    const now = second * 1_000;
    history.observe(RELAY, true, now);
    if (!history.looksForBetter(now) || !history.recordBetter(answers(second) ? "direct" : undefined, now))
      continue;
    history.observe(DIRECT, true, now);
    return second - start;
  }
}

test("a direct path must answer for 10 s without a miss", () => {
  assert.equal(secondsToReturn(new PathHistory(), 0), 10);
  assert.equal(
    secondsToReturn(new PathHistory(), 0, (second) => second !== 8),
    28,
  );
});

test("the wait doubles while the direct path keeps failing, and is forgotten after 10 minutes", () => {
  const history = new PathHistory();
  const waits = [0, 100, 200, 300, 1_200].map((start) => secondsToReturn(history, start));
  assert.deepEqual(waits, [10, 20, 40, 80, 10]);
});

test("a relay that leads to no session rests for a minute", () => {
  const history = new PathHistory();
  for (const now of [0, 2_000]) history.recordTry("relay", now);
  assert.deepEqual(
    [4_000, 6_000, 61_000].map((now) => history.mayTry("relay", now)),
    [true, false, true],
  );
});

test("a direct tunnel that works is checked only just after its return", () => {
  const history = new PathHistory();
  history.observe(DIRECT, true, 0);
  assert.equal(history.nextCheckInMs(0), undefined);
  secondsToReturn(history, 0);
  assert.deepEqual(
    [20_000, 50_000].map((now) => history.nextCheckInMs(now)),
    [2_000, undefined],
  );
});
