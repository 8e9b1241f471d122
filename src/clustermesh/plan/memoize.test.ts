import assert from "node:assert/strict";
import { describe, it, mock } from "node:test";
import { isEqual, memoize, memoizeEach, reuseEqualFields } from "./memoize.ts";

describe("memoize", () => {
  it("recomputes only if an argument, or an item of an array argument, is a different object", () => {
    const item = {};
    const compute = mock.fn((items: readonly object[], offset: number) => items.length + offset);
    const memoized = memoize(compute);
    assert.deepEqual([memoized([item], 1), memoized([item], 1)], [2, 2]);
    assert.equal(compute.mock.callCount(), 1);
    assert.deepEqual([memoized([{}], 1), memoized([item], 2)], [2, 3]);
    assert.equal(compute.mock.callCount(), 3);
  });

  it("keeps the identity of an equal result, or of its equal fields", () => {
    const describeNumber = (n: number) => ({ parity: [n % 2], sign: [Math.sign(n)] });
    const whole = memoize(describeNumber);
    assert.equal(whole(1), whole(3));
    const byField = memoize(describeNumber, reuseEqualFields);
    const [first, second] = [byField(1), byField(2)];
    assert.equal(second.sign, first.sign);
    assert.deepEqual(second.parity, [0]);
  });
});

describe("memoizeEach", () => {
  it("computes only new items, and all items after another argument has changed", () => {
    const compute = mock.fn((item: string, suffix: string) => item + suffix);
    const memoized = memoizeEach(compute);
    memoized(["a", "b", "c"], "!");
    assert.deepEqual(memoized(["b", "c", "d"], "!"), ["b!", "c!", "d!"]);
    assert.equal(compute.mock.callCount(), 4);
    assert.deepEqual(memoized(["b", "c", "d"], "?"), ["b?", "c?", "d?"]);
  });
});

describe("isEqual", () => {
  it("compares plain data structurally", () => {
    const data = (n: bigint) => ({ list: [1], map: new Map([["a", { n }]]), set: new Set(["x"]) });
    assert.ok(isEqual(data(1n), data(1n)));
    assert.ok(!isEqual(data(1n), data(2n)));
    assert.ok(!isEqual({ a: undefined }, { b: undefined }));
  });

  it("compares class instances by identity, because their private fields are invisible", () => {
    class Opaque {}
    assert.ok(!isEqual(new Opaque(), new Opaque()));
  });
});
