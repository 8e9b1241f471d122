import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Semaphore } from "./semaphore.ts";

test("many writes to one cluster are begun in order, as many at a time as there is room for", async () => {
  const lane = new Semaphore(3);
  const done: number[] = [];
  let [running, most] = [0, 0];
  const items = Array.from({ length: 20 }, (_, number) => number);
  await lane.runAll(items, async (item) => {
    running += 1;
    most = Math.max(most, running);
    await nextTurn();
    running -= 1;
    done.push(item);
  });
  assert.deepEqual(done, items);
  assert.equal(most, 3);
});

test("a single change to a cluster waits for one new Peer of each other pair, not for as many as fit at once", async () => {
  const lane = new Semaphore(8);
  let written = 0;
  const write = async () => {
    await nextTurn();
    written += 1;
  };
  const pairs = Array.from({ length: 10 }, () => lane.runAll(Array(100).fill("a new Peer"), write));
  await nextTurn();
  const before = written;
  const waited = await lane.run(async () => written - before);
  await Promise.all(pairs);
  assert.equal(written, 1_000);
  assert.ok(waited <= 24, `${waited} were written before`);
});

test("a write that fails is told after all others were tried, and leaves its place", async () => {
  const lane = new Semaphore(2);
  const done: number[] = [];
  const all = lane.runAll([1, 2, 3, 4], async (number) => {
    if (number === 2) throw new Error("refused");
    done.push(number);
  });
  await assert.rejects(all, /refused/);
  assert.deepEqual(done, [1, 3, 4]);
  await lane.runAll([5, 6, 7], async (number) => void done.push(number));
  assert.equal(done.length, 6);
});
