import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { LateAgents } from "./late-agents.ts";

/** Returns the nodes to probe at a time in seconds, given each predecessor's last check-in. */
function late(
  agents: LateAgents,
  seconds: number,
  checkIns: Record<string, number>,
  wasVouched = false,
): string[] {
  const ring = Object.entries(checkIns).map(([name, lastSeen]) => ({ name, lastSeen }));
  return agents.update([ring], seconds * 1000, seconds * 1000, () => wasVouched).map(({ name }) => name);
}

describe("LateAgents", () => {
  it("probes a predecessor from 45 s to 10 minutes after its check-in", () => {
    const agents = new LateAgents();
    assert.deepEqual(
      [44, 45, 599, 600].map((time) => late(agents, time, { a: 0 })),
      [[], ["a"], ["a"], []],
    );
  });

  it("leaves the nodes beyond a punctual one to that node", () => {
    assert.deepEqual(late(new LateAgents(), 100, { a: 1, b: 2, c: 99, d: 3 }), ["a", "b"]);
  });

  it("dates a check-in by its arrival, whatever the node's clock says", () => {
    const agents = new LateAgents();
    late(agents, 1_000, { a: 1 });
    assert.deepEqual([late(agents, 1_010, { a: 31 }), late(agents, 1_055, { a: 31 })], [[], ["a"]]);
  });

  it("vouches from the first answer until five probes are missed", () => {
    const agents = new LateAgents();
    late(agents, 50, { a: 0 });
    const verdicts = [false, true, false, false, false, false, false].map((isAnswered) => {
      agents.recordProbe("a", isAnswered);
      return agents.answers("a");
    });
    assert.deepEqual(verdicts, [false, true, true, true, true, true, false]);
  });

  it("continues to vouch after a restart and through an outage, in which no other node becomes late", () => {
    const agents = new LateAgents();
    late(agents, 100, { a: 0 }, true);
    late(agents, 100, { a: 0, b: 90 });
    agents.recordOutage(300_000);
    assert.deepEqual([late(agents, 310, { a: 0, b: 90 }), agents.answers("a")], [["a"], true]);
  });
});
