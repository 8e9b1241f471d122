import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Failover } from "./failover.ts";
import { DEFAULT_FAILOVER_OPTIONS } from "./options.test-kit.ts";
import { type FailoverView, MAX_RECORDED_EPOCH, type Member } from "./types.ts";

function viewOf(
  changes: Record<string, Partial<Member>> = {},
  id = "a",
  names = ["a1", "a2", "a3"],
): FailoverView {
  const members = names.map((name) => ({
    name,
    key: name,
    isEligible: true,
    isCordoned: false,
    recordedEpoch: 0,
    ...changes[name],
  }));
  return { self: "a1", local: { id, members, gateways: names, elected: "a1" }, remote: [], witnesses: [] };
}

function start(view = viewOf()) {
  const logic = new Failover(DEFAULT_FAILOVER_OPTIONS);
  logic.setView(view, 0);
  const claim = (from: string, epoch: number, now = 0) => {
    logic.receive(from, { type: "hello", epoch, topEpoch: 0, youLead: false }, now);
    return logic.status(now).leader;
  };
  return { logic, claim };
}

describe("claims", () => {
  it("select the highest epoch, then the first name, and never decrease", () => {
    const { claim } = start();
    assert.deepEqual(
      [claim("a3", 2), claim("a2", 1), claim("a2", 2), claim("a2", 1)],
      ["a3", "a3", "a2", "a2"],
    );
  });

  it("are accepted only from eligible members", () => {
    const { logic, claim } = start(viewOf({ a2: { isEligible: false } }));
    assert.deepEqual([claim("a2", 1), claim("unknown", 1), logic.epochs.size], ["a1", "a1", 0]);
  });

  it("rise at a bounded rate, so that another node can still take over", () => {
    const { logic, claim } = start();
    for (let count = 0; count < 100; count++) claim("a3", 2 ** 32 - 1);
    assert.equal(logic.epochs.get("a3"), 1_000);
    assert.equal(claim("a2", 1_001), "a2");
  });

  it("catch up in steps after a long partition", () => {
    const { logic, claim } = start();
    for (const now of [0, 100_000, 200_000]) claim("a3", 2_500, now);
    assert.equal(logic.epochs.get("a3"), 2_500);
  });

  it("can exceed any epoch that a Node records", () => {
    const { claim } = start(viewOf({ a3: { recordedEpoch: MAX_RECORDED_EPOCH } }));
    assert.equal(claim("a2", MAX_RECORDED_EPOCH + 1), "a2");
  });

  it("survive a restart and the absence of their node", () => {
    const { logic, claim } = start();
    claim("a3", 4);
    const restarted = new Failover(DEFAULT_FAILOVER_OPTIONS, logic.stored);
    restarted.setView({ ...viewOf({}, "a", ["a1", "a2"]), absent: new Set(["a3"]) }, 0);
    assert.equal(restarted.status(0).leader, "a1");
    assert.deepEqual(restarted.poll(10_000).claimed, { epoch: 5, reason: "confirm", previous: "a1" });
  });

  const drops = {
    "the Node is deleted": viewOf({}, "a", ["a1", "a2"]),
    "the key changes": viewOf({ a3: { key: "new" } }),
    "the location changes": viewOf({}, "b"),
    "the mesh loses failover": undefined,
  };
  for (const [name, view] of Object.entries(drops)) {
    it(`are dropped when ${name}`, () => {
      const { logic, claim } = start();
      claim("a3", 1);
      logic.poll(0);
      logic.setView(view, 1);
      assert.deepEqual([logic.poll(1).claimsChanged, logic.stored], [true, []]);
    });
  }
});
