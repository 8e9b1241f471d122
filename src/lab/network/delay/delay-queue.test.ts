import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { DelayQueue } from "./delay-queue.ts";

describe("DelayQueue", () => {
  test("releases packets in arrival order after the delay", () => {
    const delayed = new DelayQueue({ delay: 20 });
    assert.equal(delayed.next, undefined);
    delayed.add(1, 0);
    delayed.add(2, 0);
    delayed.add(3, 5);
    assert.equal(delayed.next, 20);
    assert.deepEqual(delayed.due(19), []);
    assert.deepEqual(delayed.due(20), [1, 2]);
    assert.equal(delayed.next, 25);
    assert.deepEqual(delayed.due(1000), [3]);
    assert.equal(delayed.next, undefined);
  });

  test("reorders packets by jitter, and holds each for between zero and delay plus jitter", () => {
    const randomValues = [0.99, 0, 0.5, 0];
    const delayed = new DelayQueue({ delay: 10, jitter: 20, random: () => randomValues.shift() ?? 0 });
    for (const id of [1, 2, 3, 4]) delayed.add(id, 100);
    assert.deepEqual(delayed.due(100), [2, 4]);
    assert.deepEqual(delayed.due(110), [3]);
    assert.deepEqual(delayed.due(129), []);
    assert.deepEqual(delayed.due(130), [1]);
  });

  test("releases all packets at an infinite time", () => {
    const delayed = new DelayQueue({ delay: 1000, jitter: 500 });
    for (let id = 0; id < 500; id += 1) delayed.add(id, id);
    const ids = delayed.due(Number.POSITIVE_INFINITY);
    assert.equal(new Set(ids).size, 500);
  });
});
