import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findClockSkew } from "./clock-skew.ts";
import { evaluateLiveness } from "./liveness.ts";

const NOW = 1_000_000;

/** @param offsets of the clocks of nodes that have just checked in */
function skewOf(offsets: Readonly<Record<string, number>>) {
  const nodes = Object.entries(offsets).map(([name, offset]) => ({ name, lastSeen: NOW + offset }));
  const receivedAt = new Map(nodes.map(({ name }) => [name, NOW]));
  return findClockSkew(nodes, "local", evaluateLiveness({ now: NOW, receivedAt }));
}

describe("findClockSkew", () => {
  it("lists nodes that are at least 60 s off", () => {
    assert.deepEqual(skewOf({ local: 0, a: 59, b: -59, c: -60, d: 60 }), [
      { name: "d", seconds: 60 },
      { name: "c", seconds: -60 },
    ]);
  });

  it("blames the local clock, by the smallest offset, if most nodes are off in one direction", () => {
    assert.deepEqual(skewOf({ local: 0, a: 300, b: 200, c: 0 }), [{ name: "local", seconds: -200 }]);
  });

  it("does not blame the local clock on the evidence of one node", () => {
    assert.deepEqual(skewOf({ local: 0, a: 300 }), [{ name: "a", seconds: 300 }]);
  });
});
