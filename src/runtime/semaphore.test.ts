import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Semaphore } from "./semaphore.ts";

test("runAll starts items in order, up to the limit", async () => {
  const semaphore = new Semaphore(3);
  const done: number[] = [];
  let [running, most] = [0, 0];
  const items = Array.from({ length: 20 }, (_, number) => number);
  await semaphore.runAll(items, async (item) => {
    running += 1;
    most = Math.max(most, running);
    await nextTurn();
    running -= 1;
    done.push(item);
  });
  assert.deepEqual(done, items);
  assert.equal(most, 3);
});

test("run waits for only one queued item of each runAll", async () => {
  const semaphore = new Semaphore(8);
  let written = 0;
  const write = async () => {
    await nextTurn();
    written += 1;
  };
  const pairs = Array.from({ length: 10 }, () => semaphore.runAll(Array(100).fill("item"), write));
  await nextTurn();
  const before = written;
  const waited = await semaphore.run(async () => written - before);
  await Promise.all(pairs);
  assert.equal(written, 1_000);
  assert.ok(waited <= 24, `${waited} were written before`);
});

test("runAll rejects after all items have run, and releases the failed permit", async () => {
  const semaphore = new Semaphore(2);
  const done: number[] = [];
  const all = semaphore.runAll([1, 2, 3, 4], async (number) => {
    if (number === 2) throw new Error("refused");
    done.push(number);
  });
  await assert.rejects(all, /refused/);
  assert.deepEqual(done, [1, 3, 4]);
  await semaphore.runAll([5, 6, 7], async (number) => void done.push(number));
  assert.equal(done.length, 6);
});
