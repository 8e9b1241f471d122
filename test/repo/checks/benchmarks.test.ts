import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RECORDINGS } from "../../../bench/catalogue.ts";
import { type Figure, figureLine, judge, median, seconds } from "../../../bench/harness.ts";
import { PAGE, pageText } from "../../../bench/page.ts";
import { summaryRows } from "../../../bench/summary.ts";
import { read } from "./sources.ts";

describe("the benchmark harness", () => {
  const table: [Figure["kind"], goal: number, value: number, met: boolean, fails: boolean][] = [
    ["count", 0, 0, true, false],
    ["count", 0, 1, false, true],
    ["time", 2, 2, true, false],
    ["time", 2, 6, false, false],
    ["time", 2, 6.1, false, true],
    ["time", 2, Number.NaN, false, true],
    ["size", 2, 3, false, false],
    ["size", 2, 3.1, false, true],
    ["minimum", 100, 101, true, false],
    ["minimum", 100, 90, false, false],
    ["minimum", 100, 89, false, true],
    ["unmet", 2, 100, false, false],
  ];
  for (const [kind, goal, value, met, fails] of table) {
    it(`judges a ${kind} of ${value} against a goal of ${goal}`, () => {
      assert.deepEqual(judge({ kind, goal, value }), { met, fails });
    });
  }

  it("takes the median, and rejects missing measurements", () => {
    assert.equal(median([3, 1, 2]), 2);
    assert.equal(median([4, 1, 2, 3]), 2);
    assert.throws(() => median([]), RangeError);
    assert.throws(() => median([1, Number.NaN, 2]), RangeError);
  });

  it("prints a figure with its goal", () => {
    assert.equal(figureLine(seconds("start", [9, 1.5, 1], 2)), "ok    start: 1.50 s (goal at most 2 s)");
    assert.equal(figureLine(seconds("start", [9, 8, 1], 2)), "MISS  start: 8 s (goal at most 2 s)");
  });
});

it("the summary fails if one of its figures was not recorded", () => {
  assert.throws(() => summaryRows({ failover: { figures: [] } }), /cannot summarize failover: it has no "/);
});

it(`${PAGE} is generated from complete runs (make bench WHAT=tables)`, () => {
  const readRun = (file: string) => JSON.parse(read(file));
  for (const { file, benchmarks } of RECORDINGS) {
    assert.deepEqual(
      Object.keys(readRun(file).results),
      benchmarks.map(({ name }) => name),
    );
  }
  assert.equal(read(PAGE), pageText(readRun));
});
