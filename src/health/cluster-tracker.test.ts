import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { ClusterLivenessTracker } from "./cluster-tracker.ts";
import { PAUSE_ENDED, PAUSED } from "./liveness.ts";

describe("ClusterLivenessTracker", () => {
  it("marks a node stale after 60 s of silence while others check in, until it checks in again", () => {
    const cluster = new TestCluster();
    cluster.run(["a", "b"], 30);
    cluster.run(["a"], 58);
    assert.deepEqual([...cluster.stale()], []);
    cluster.run(["a"], 2);
    assert.deepEqual([...cluster.stale()], ["b"]);
    const before = cluster.stale();
    cluster.run(["a"], 30);
    assert.equal(cluster.stale(), before, "a new Set would trigger planning");
    cluster.checkIn("b");
    assert.deepEqual([...cluster.stale()], []);
  });

  it("marks no node stale because of a 5-minute API server outage", () => {
    const cluster = new TestCluster();
    cluster.run(["a", "b", "c"], 30);
    cluster.run([], 300);
    assert.deepEqual([...cluster.stale()], []);
    cluster.checkIn("a");
    assert.deepEqual([...cluster.stale()], [], "the others have had no time to check in");
    cluster.run(["a", "b"], 61);
    assert.deepEqual([...cluster.stale()], ["c"]);
  });

  it("marks a paused node stale only 60 s after its pause has ended, although nobody checks in", () => {
    const cluster = new TestCluster();
    const record = (name: string, lastSeen: number) =>
      cluster.tracker.record({ name, lastSeen }, cluster.now, cluster.now);
    record("a", PAUSED);
    record("b", PAUSED);
    record("dead", PAUSE_ENDED);
    cluster.run([], 3_600);
    assert.deepEqual([...cluster.stale()], ["dead"]);
    record("b", PAUSE_ENDED);
    cluster.run([], 59);
    assert.deepEqual([...cluster.stale()], ["dead"]);
    cluster.run([], 1);
    assert.deepEqual([...cluster.stale()], ["b", "dead"]);
    record("b", PAUSED);
    assert.deepEqual([...cluster.stale()], ["dead"]);
  });

  it("keeps a node stale across an outage", () => {
    const cluster = new TestCluster();
    cluster.run(["a", "b"], 1);
    cluster.run(["a"], 70);
    cluster.run([], 100);
    cluster.checkIn("a");
    assert.deepEqual([...cluster.stale()], ["b"]);
  });

  it("dates a node's first check-in by its timestamp and later ones by their receipt", () => {
    const cluster = new TestCluster();
    cluster.checkIn("a");
    cluster.checkIn("dead", 3_600);
    cluster.checkIn("slow-clock", 600);
    cluster.tracker.record({ name: "never", lastSeen: 0 }, cluster.now, cluster.now);
    assert.deepEqual([...cluster.stale()], ["dead", "slow-clock"]);
    cluster.run(["a"], 30);
    cluster.checkIn("slow-clock", 600);
    assert.deepEqual([...cluster.stale()], ["dead"]);
    cluster.tracker.forget("dead");
    assert.deepEqual([...cluster.stale()], []);
  });

  it("finds the dead nodes of the initial list wherever they appear in it", () => {
    const cluster = new TestCluster();
    cluster.checkIn("dead-1", 600);
    cluster.checkIn("a", 5);
    cluster.checkIn("dead-2", 3_600);
    cluster.checkIn("b", 20);
    assert.deepEqual([...cluster.stale()], ["dead-1", "dead-2"]);
  });

  it("gives the same result however often it is polled", () => {
    const step = fc.record({
      name: fc.constantFrom("a", "b", "c", "d"),
      action: fc.constantFrom("check in", "check in", "check in", "check in late", "delete"),
      seconds: fc.constantFrom(0, 1, 10, 20, 30, 40, 100),
    });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        const polled = new TestCluster();
        const unpolled = new TestCluster();
        for (const { name, action, seconds } of steps) {
          for (const cluster of [polled, unpolled]) {
            if (action === "delete") cluster.tracker.forget(name);
            else cluster.checkIn(name, action === "check in" ? 0 : 45);
            cluster.run([], seconds);
          }
          polled.stale();
        }
        assert.deepEqual([...polled.stale()].sort(), [...unpolled.stale()].sort());
      }),
      { numRuns: 1000 },
    );
  });
});

class TestCluster {
  readonly tracker = new ClusterLivenessTracker();
  /** Serves as both wall-clock and monotonic time. */
  now = 1_700_000_000_000;

  checkIn(name: string, ageSeconds = 0): void {
    this.tracker.record({ name, lastSeen: this.now / 1000 - ageSeconds }, this.now, this.now);
  }

  /** Lets time pass while the named nodes check in every second. */
  run(names: readonly string[], seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      for (const name of names) this.checkIn(name);
      this.now += 1_000;
    }
  }

  stale(): ReadonlySet<string> {
    return this.tracker.staleNodes(this.now);
  }
}
