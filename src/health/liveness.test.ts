import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { evaluateLiveness, type Observations } from "./liveness.ts";

const NOW = 1_000_000;
const HOUR = 3600;
const OUTAGE = { start: NOW, end: NOW + 90 };

function isAlive(lastSeen: number, observations: Observations): boolean {
  return evaluateLiveness(observations).isAlive({ name: "a", lastSeen }, "receipt");
}

describe("evaluateLiveness", () => {
  it("keeps a node alive for less than 60 s after its check-in", () => {
    assert.equal(isAlive(NOW, { now: NOW }), true);
    assert.equal(isAlive(NOW - 59, { now: NOW }), true);
    assert.equal(isAlive(NOW - 60, { now: NOW }), false);
    assert.equal(isAlive(0, { now: NOW }), false);
  });

  it("changes no node's state while the API server is unreachable", () => {
    assert.equal(isAlive(NOW - 20, { now: NOW + HOUR, lastContact: NOW }), true);
    assert.equal(isAlive(NOW - 90, { now: NOW + HOUR, lastContact: NOW }), false);
  });

  it("gives nodes that were alive before an outage 60 s after it to check in", () => {
    const after = (seconds: number) => ({ now: OUTAGE.end + seconds, outage: OUTAGE });
    assert.equal(isAlive(NOW - 30, after(0)), true);
    assert.equal(isAlive(NOW - 30, after(59)), true);
    assert.equal(isAlive(NOW - 30, after(60)), false);
    assert.equal(isAlive(NOW - 60, after(0)), false);
    assert.equal(isAlive(OUTAGE.end + 10, after(60)), true);
  });

  it("ends the grace period when the clock is set back by an hour, but not by a second", () => {
    assert.equal(isAlive(NOW - 30 - HOUR, { now: OUTAGE.end - HOUR, outage: OUTAGE }), false);
    assert.equal(isAlive(NOW - 30, { now: OUTAGE.end - 1, outage: OUTAGE }), true);
  });

  it("ignores the receipt time when dating by timestamp", () => {
    const liveness = evaluateLiveness({ now: NOW, receivedAt: new Map([["a", NOW]]) });
    assert.equal(liveness.isAlive({ name: "a", lastSeen: NOW - HOUR }, "receipt"), true);
    assert.equal(liveness.isAlive({ name: "a", lastSeen: NOW - HOUR }, "timestamp"), false);
  });

  it("ignores a receipt recorded before the clock was set back", () => {
    assert.equal(isAlive(NOW - 100, { now: NOW, receivedAt: new Map([["a", NOW + HOUR]]) }), false);
  });
});
