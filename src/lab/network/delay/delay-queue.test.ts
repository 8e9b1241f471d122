import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Holding } from "./delay-queue.ts";

describe("packets that are held", () => {
  test("go on in the order in which they came, each after the delay", () => {
    const holding = new Holding({ delay: 20 });
    assert.equal(holding.next, undefined);
    holding.take(1, 0);
    holding.take(2, 0);
    holding.take(3, 5);
    assert.equal(holding.next, 20);
    assert.deepEqual(holding.due(19), []);
    assert.deepEqual(holding.due(20), [1, 2]);
    assert.equal(holding.next, 25);
    assert.deepEqual(holding.due(1000), [3]);
    assert.equal(holding.next, undefined);
  });

  test("overtake each other by the jitter, and none is held longer than both or let go before it came", () => {
    const chances = [0.99, 0, 0.5, 0];
    const holding = new Holding({ delay: 10, jitter: 20, random: () => chances.shift() ?? 0 });
    for (const id of [1, 2, 3, 4]) holding.take(id, 100);
    assert.deepEqual(holding.due(100), [2, 4]);
    assert.deepEqual(holding.due(110), [3]);
    assert.deepEqual(holding.due(129), []);
    assert.deepEqual(holding.due(130), [1]);
  });

  test("are all let go at the end of time", () => {
    const holding = new Holding({ delay: 1000, jitter: 500 });
    for (let id = 0; id < 500; id += 1) holding.take(id, id);
    const ids = holding.due(Number.POSITIVE_INFINITY);
    assert.equal(new Set(ids).size, 500);
  });
});
