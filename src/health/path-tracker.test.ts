import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PathTracker } from "./path-tracker.ts";

function afterMisses(seconds: readonly number[], now: number): PathTracker {
  const tracker = new PathTracker();
  for (const at of seconds) {
    tracker.decide(at * 1_000);
    tracker.missed("path", at * 1_000);
  }
  tracker.decide(now * 1_000);
  return tracker;
}

describe("PathTracker", () => {
  it("breaks a path after four silent rounds, and keeps it broken without further evidence", () => {
    assert.equal(afterMisses([5, 10, 15], 20).brokenSince("path"), undefined);
    const tracker = afterMisses([5, 10, 15, 20], 25);
    tracker.decide(1_000_000);
    assert.equal(tracker.brokenSince("path"), 5_000);
  });

  it("does not count the time during which the agent was busy", () => {
    assert.equal(afterMisses([0, 0, 25, 25], 30).brokenSince("path"), undefined);
  });

  it("does not add up unrelated misses", () => {
    assert.equal(afterMisses([0, 60, 120], 125).brokenSince("path"), undefined);
  });

  it("ignores an answer that may be older than the silence", () => {
    const tracker = afterMisses([30], 35);
    tracker.answered("path", 10_000);
    assert.ok(tracker.isSilent("path"));
    tracker.answered("path", 30_000);
    assert.ok(!tracker.isSilent("path"));
  });
});
