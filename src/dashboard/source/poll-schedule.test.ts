import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { noAnswer } from "../../status/cluster/index.ts";
import { PollSchedule } from "./poll-schedule.ts";

const ANSWER = { ok: true, value: undefined, sentAt: 0, receivedAt: 0 } as const;
const REFUSED = noAnswer("unreachable", "connection refused");

function nodesOf(count: number, leaders: number, tunnels = 0) {
  const counts = { active: tunnels, idle: 0, stale: 0, "no-handshake": 0, missing: 0, unknown: 0 };
  return Array.from({ length: count }, (_, index) =>
    index < leaders
      ? { name: `n${index}`, role: "leader" as const, tunnels: counts }
      : { name: `n${index}`, role: "follower" as const },
  );
}

/** Polls from time 0. Agents answer at once, except that those which `hangs` names never do. */
function poll(
  nodes: ReturnType<typeof nodesOf>,
  seconds: number,
  hangs = (_node: string, _now: number) => false,
) {
  const schedule = new PollSchedule();
  schedule.setNodes(nodes, 0);
  const asked: string[] = [];
  const overdue: string[] = [];
  for (let now = 0; now < seconds * 1_000; now += 100) {
    const due = schedule.advance(now);
    asked.push(...due.ask);
    overdue.push(...due.overdue.map((node) => `${node} at ${now}`));
    for (const node of due.ask) if (!hangs(node, now)) schedule.finish(node, ANSWER, now);
  }
  return {
    schedule,
    asked,
    overdue,
    timesAsked: (node: string) => asked.filter((each) => each === node).length,
  };
}

describe("the schedule of polls", () => {
  it("asks a small mesh every 2 s, and finds a silent agent within 3 s without delaying the others", () => {
    const { overdue, timesAsked } = poll(nodesOf(5, 2), 10, (node, now) => node === "n0" && now > 0);
    assert.deepEqual([overdue, timesAsked("n0"), timesAsked("n4")], [["n0 at 3000"], 2, 5]);
  });

  it("keeps to its budget in a large mesh, asks leaders first and most often, and starves nobody", () => {
    const { asked, timesAsked } = poll(nodesOf(1_000, 20), 60);
    assert.ok(asked.length <= 61 * 40, `${asked.length} requests`);
    assert.deepEqual(
      asked.slice(0, 20),
      nodesOf(20, 20).map(({ name }) => name),
    );
    assert.deepEqual([new Set(asked).size, timesAsked("n0")], [1_000, 30]);
  });

  it("asks less often, and fewer at once, if the answers are large", () => {
    assert.ok(poll(nodesOf(100, 100, 5_000), 10).asked.length <= 41);
    assert.equal(poll(nodesOf(100, 100, 5_000), 10, () => true).asked.length, 4);
  });

  it("asks few at once until an agent answers quickly, and then many although some are dead", () => {
    assert.equal(poll(nodesOf(100, 0), 10, () => true).asked.length, 16);
    assert.equal(poll(nodesOf(100, 0), 10, (node) => node !== "n0").timesAsked("n0"), 5);
  });

  it("repeats a failed request at once, but only the first time", () => {
    const { schedule } = poll(nodesOf(1_000, 20), 5);
    const retried = [5_000, 5_100].map((now) => {
      schedule.finish("n500", REFUSED, now);
      return schedule.advance(now).ask.includes("n500");
    });
    assert.deepEqual(retried, [true, false]);
  });

  it("asks a new leader next", () => {
    const { schedule } = poll(nodesOf(1_000, 20), 5);
    schedule.setNodes(nodesOf(1_000, 21), 5_000);
    assert.equal(schedule.advance(5_000).ask[0], "n20");
  });

  it("keeps the answer of a silent agent for 10 s, but not that of one whose pod is gone", () => {
    const { schedule } = poll(nodesOf(2, 2), 1);
    assert.deepEqual(
      [2_000, 10_000].map((now) => schedule.finish("n0", REFUSED, now)),
      [false, true],
    );
    assert.equal(schedule.finish("n1", noAnswer("no-pod", ""), 2_000), true);
  });

  it("blames no agent while this process is busy, and calls every answer overdue after a long pause", () => {
    const { schedule } = poll(nodesOf(2, 2), 0.1, (node) => node === "n0");
    assert.deepEqual(schedule.advance(1_500).overdue, []);
    assert.deepEqual(schedule.advance(60_000).overdue, ["n0", "n1"]);
  });

  it("calls the answers of a large mesh overdue only after a pause that is longer than a round", () => {
    const { schedule } = poll(nodesOf(5_000, 50), 0.1);
    assert.deepEqual(
      [60_000, 200_000].map((now) => schedule.advance(now).overdue.length),
      [0, 5_000],
    );
  });
});
