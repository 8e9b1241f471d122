import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { readStream, type StreamResult } from "./stream-result.ts";

const TIMING = { interval: 10, timeout: 3000, maxPause: 1000 };
const START = 1_000_000;

/** What happens to pings, and for how many milliseconds. `refused`: sending fails; `paused`: none is sent. */
type Phase = readonly ["up" | "dropped" | "refused" | "paused", number];

/** Simulates fping. The last phase goes on for 3.3 s after the window, as on a dead path. */
function simulate(phases: readonly Phase[], interval = TIMING.interval) {
  const end = phases.reduce((time, [, duration]) => time + duration, START) - 1;
  const interrupted = end + 3300;
  const lines: string[] = [];
  let [now, sequence, total] = [START, 0, 0];
  const print = (at: number, text: string) => {
    if (at > interrupted) return;
    lines.push(`[${(at / 1000).toFixed(5)}] 10.244.2.2 : [${sequence}], ${text} (0.4 avg, 0% loss)`);
    total += 1;
  };
  for (const [index, [state, duration]] of phases.entries()) {
    const until = index === phases.length - 1 ? interrupted : now + duration;
    for (; now < until; now += interval) {
      if (state === "up") print(now + 1, "64 bytes, 1.00 ms");
      if (state === "dropped") print(now + TIMING.timeout, "timed out");
      if (state === "refused") total += 1;
      if (state !== "paused") sequence += 1;
    }
  }
  const output = `${lines.sort().join("\n")}\n\n10.244.2.2 : xmt/rcv/%loss = ${total}/0/0%\n`;
  return { output, window: { start: START, end, interrupted } };
}

function valid({ output, window }: ReturnType<typeof simulate>): StreamResult {
  const result = readStream(output, window, TIMING);
  return "invalid" in result ? assert.fail(result.invalid) : result;
}

function invalid({ output, window }: ReturnType<typeof simulate>): string {
  const result = readStream(output, window, TIMING);
  return "invalid" in result ? result.invalid : assert.fail(JSON.stringify(result));
}

const UP: Phase = ["up", 1000];

describe("reading a ping stream", () => {
  test("a healthy path loses nothing, and pings after the window do not count", () => {
    assert.deepEqual(valid(simulate([UP])), {
      sent: 100,
      received: 100,
      lost: 0,
      longestGap: 10,
      outages: [],
    });
  });

  for (const state of ["dropped", "refused"] as const) {
    for (const duration of [10, 500, 20_000]) {
      test(`measures ${duration} ms of ${state} pings at the start, in the middle and at the end`, () => {
        const down: Phase = [state, duration];
        for (const phases of [
          [down, UP],
          [UP, down, UP],
          [UP, down],
        ]) {
          const { lost, longestGap, outages } = valid(simulate(phases));
          assert.ok(Math.abs(longestGap - duration) <= 10, `${phases}: ${longestGap} ms`);
          assert.equal(lost, duration / 10, `${phases}`);
          assert.deepEqual(
            outages.map(({ until }) => until !== undefined),
            [phases.at(-1) === UP],
          );
        }
      });
    }

    test(`a path whose pings are all ${state} is one outage`, () => {
      assert.deepEqual(valid(simulate([[state, 1000]])).outages, [
        { lost: 100, duration: 999, until: undefined },
      ]);
    });

    test(`keeps a long outage of ${state} pings when the sender runs slow`, () => {
      const { lost, longestGap } = valid(simulate([UP, [state, 60_000], UP], 12));
      assert.deepEqual([lost, longestGap], [5000, 60_012]);
    });
  }

  test("rejects a pause of the sender wherever it falls", () => {
    const pause: Phase = ["paused", 1500];
    const down: Phase = ["dropped", 20_000];
    for (const phases of [
      [pause, UP],
      [UP, pause, UP],
      [UP, pause],
      [UP, down, pause, down, UP],
    ]) {
      assert.match(invalid(simulate(phases)), /^stalled: /);
    }
  });

  test("rejects a sender that keeps pausing briefly, even if its average rate is fine", () => {
    const healthy: Phase = ["up", 30_000];
    const stutter: Phase[] = [
      ["paused", 600],
      ["dropped", 10],
    ];
    assert.match(invalid(simulate([healthy, ...stutter, ...stutter, healthy])), /^stalled: /);
  });

  test("a path that dies during a short pause at the end has not recovered", () => {
    const { outages } = valid(simulate([UP, ["paused", 900], ["dropped", 0]]));
    assert.deepEqual(outages, [{ lost: 1, duration: 908, until: undefined }]);
  });

  test("rejects output without a summary", () => {
    const { output, window } = simulate([UP]);
    assert.match(invalid({ output: output.replace(/.*xmt.*/, ""), window }), /without a summary/);
  });

  test("counts a duplicate reply once", () => {
    const { output, window } = simulate([UP, ["dropped", 10], UP]);
    const { received, lost } = valid({ output: output + output, window });
    assert.deepEqual([received, lost], [200, 1]);
  });
});
