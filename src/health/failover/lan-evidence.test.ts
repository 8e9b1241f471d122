import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Context } from "./context.ts";
import { LanEvidence } from "./lan-evidence.ts";
import { Prober } from "./probes.ts";

/** A standby that starts to gather evidence without carrier, which returns after 600 ms. */
function afterShortCut(leaderAnswersUntil: number) {
  const gateways = ["leader", "self", "other"];
  const prober = new Prober();
  const host = { hasCarrier: false };
  const view = { self: "self", local: { gateways, members: gateways.map((name) => ({ name })) } };
  const lan = new LanEvidence({ view, leader: "leader", host, prober } as unknown as Context);
  lan.update();
  let now = 0;
  /** Returns for how long lost probes have counted against the leader at that time. */
  return (until: number) => {
    for (; now <= until; now += 50) {
      host.hasCarrier = now >= 600;
      lan.probe("leader", now);
      lan.gather(undefined, now);
      for (const { id, target } of prober.take(now))
        if (host.hasCarrier && (target !== "leader" || now <= leaderAnswersUntil)) prober.answered(id, now);
    }
    return Math.max(0, until - (lan.period(50, until)?.from ?? until));
  };
}

describe("after a standby's own link was down for less than a second", () => {
  it("a leader that has not answered yet gets the time that neighbour discovery needs to retry", () => {
    const countedAt = afterShortCut(0);
    assert.equal(countedAt(1_700), 0);
    assert.ok(countedAt(4_000) > 500);
  });

  it("a leader that has answered since gets no extra time", () => {
    assert.ok(afterShortCut(700)(1_700) > 500);
  });
});
