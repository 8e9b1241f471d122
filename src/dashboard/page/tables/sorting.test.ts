import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type SortValue, sortRows } from "./sorting.ts";

describe("sorting a dashboard table", () => {
  const sorted = (values: SortValue[], isDescending: boolean) =>
    sortRows(values, (value) => value, isDescending);

  it("compares the numbers within names", () => {
    assert.deepEqual(sorted(["n-10", "n-2", "m-11"], false), ["m-11", "n-2", "n-10"]);
  });

  it("puts unknown values last in both directions", () => {
    assert.deepEqual(sorted([undefined, 0.5, 0, 0.25], false), [0, 0.25, 0.5, undefined]);
    assert.deepEqual(sorted([undefined, 0.5, 0, 0.25], true), [0.5, 0.25, 0, undefined]);
  });
});
