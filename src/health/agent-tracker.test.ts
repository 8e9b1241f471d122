import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AgentLivenessTracker, OutageDetector } from "./agent-tracker.ts";

const NOW = 1_000_000;
const HOUR = 3600;

const watchAt = (now: number, localLastSeen = now) => ({ now, lastContact: now, localLastSeen });

describe("AgentLivenessTracker", () => {
  it("dates a check-in by its receipt when the node's clock is an hour off", () => {
    const tracker = new AgentLivenessTracker();
    tracker.recordCheckIn("a", NOW - 30);
    for (const lastSeen of [NOW - 30 - HOUR, NOW - 30 + HOUR]) {
      assert.equal(tracker.peek(watchAt(NOW)).isAlive({ name: "a", lastSeen }, "receipt"), true);
      assert.equal(tracker.peek(watchAt(NOW + 30)).isAlive({ name: "a", lastSeen }, "receipt"), false);
    }
  });

  it("keeps nodes alive while the local check-ins are rejected", () => {
    const liveness = new AgentLivenessTracker().peek(watchAt(NOW + HOUR, NOW));
    assert.equal(liveness.isAlive({ name: "a", lastSeen: NOW - 30 }, "timestamp"), true);
    assert.equal(liveness.isAlive({ name: "dead", lastSeen: NOW - 60 }, "timestamp"), false);
  });

  it("applies the grace period after an outage in evaluate, but not in peek", () => {
    const tracker = new AgentLivenessTracker();
    const node = { name: "a", lastSeen: NOW - 10 };
    tracker.evaluate(watchAt(NOW));
    assert.equal(tracker.evaluate(watchAt(NOW + 300)).isAlive(node, "timestamp"), true);
    assert.equal(tracker.peek(watchAt(NOW + 300)).isAlive(node, "timestamp"), false);
  });

  it("gives the planner the same answers while events arrive between its steps", () => {
    const tracker = new AgentLivenessTracker();
    tracker.recordCheckIn("deleted", NOW - 10);
    const liveness = tracker.evaluate(watchAt(NOW));
    tracker.forget("deleted");
    tracker.recordCheckIn("returned", NOW);
    assert.deepEqual(
      ["deleted", "returned"].map((name) => liveness.isAlive({ name, lastSeen: NOW - HOUR }, "receipt")),
      [true, false],
    );
  });

  it("adopts configured nodes, except the Node that a renamed machine left behind", () => {
    const lastSeen = NOW - HOUR;
    const nodes = [
      { name: "old-name", lastSeen: lastSeen - 1, publicKey: "k1", podCIDR: undefined },
      { name: "peer", lastSeen, publicKey: "k1", podCIDR: undefined },
      { name: "routed", lastSeen, publicKey: undefined, podCIDR: "10.244.2.0/24" },
      { name: "unknown", lastSeen, publicKey: "k3", podCIDR: "10.244.3.0/24" },
    ];
    const tracker = new AgentLivenessTracker();
    tracker.adopt(nodes, { peerKeys: new Set(["k1"]), routedPrefixes: new Set(["10.244.2.0/24"]) }, NOW);
    const liveness = tracker.evaluate(watchAt(NOW));
    assert.deepEqual(
      nodes.filter((node) => liveness.isAlive(node, "receipt")).map(({ name }) => name),
      ["peer", "routed"],
    );
  });
});

describe("OutageDetector", () => {
  it("reports an outage if the local check-in is overdue in the initial list", () => {
    assert.equal(new OutageDetector().update(1_031, 1_000), undefined);
    assert.deepEqual(new OutageDetector().update(1_032, 1_000), { start: 1_000, end: 1_032 });
  });

  it("reports none on a node that has never checked in", () => {
    assert.equal(new OutageDetector().update(1_000_000, 0), undefined);
  });

  it("reports a silence longer than the check-in period for 60 s", () => {
    const detector = new OutageDetector();
    detector.update(1_000, 999);
    assert.equal(detector.update(1_031, 999), undefined);
    assert.equal(detector.update(1_031, 999), undefined, "the reference time stands still without contact");
    assert.deepEqual(detector.update(1_090, 1_089), { start: 1_024, end: 1_090 });
    assert.deepEqual(detector.update(1_119, 1_119), { start: 1_024, end: 1_090 });
    assert.equal(detector.update(1_150, 1_149), undefined);
  });

  it("extends an outage by a second one within its grace period", () => {
    const detector = new OutageDetector();
    detector.update(1_000, 999);
    detector.update(1_090, 999);
    assert.deepEqual(detector.update(1_140, 999), { start: 1_000, end: 1_140 });
  });

  it("starts a new outage after the grace period", () => {
    const detector = new OutageDetector();
    detector.update(1_000, 999);
    for (const time of [1_090, 1_120, 1_150]) detector.update(time, time);
    assert.deepEqual(detector.update(1_240, 1_150), { start: 1_150, end: 1_240 });
  });

  it("does not keep a dead node alive when every write takes 2 s", () => {
    const detector = new OutageDetector();
    const ages: number[] = [];
    for (let round = 0; round < 20; round++) {
      const time = 1_000 + round * 32;
      const outage = detector.update(time, time - 2);
      if (outage !== undefined) ages.push(time - outage.start);
    }
    const steady = ages.slice(2);
    assert.ok(steady.length > 10 && steady.every((age) => age <= 64), steady.join());
  });

  it("ends the grace period when the clock is set back by an hour", () => {
    const detector = new OutageDetector();
    detector.update(4_600, 1_000);
    assert.notEqual(detector.update(4_601, 4_601), undefined);
    assert.equal(detector.update(1_002, 1_002), undefined);
    assert.equal(detector.update(1_010, 1_002), undefined);
  });
});
