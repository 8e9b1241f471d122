/** The tables of `make bench` are those of its results. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  DOCUMENT,
  RESULTS,
  type Results,
  resultsText,
  TABLES,
  tablesText,
  withTables,
} from "../../../bench/results.ts";
import { read } from "./sources.ts";

describe("benchmarks", () => {
  const results = JSON.parse(read(RESULTS)) as Results;

  it("the tables beside the results and in the docs are made of the results", () => {
    assert.equal(read(RESULTS), resultsText(results));
    assert.equal(read(TABLES), `# Results of make bench\n\n${tablesText(results)}`);
    assert.equal(read(DOCUMENT), withTables(read(DOCUMENT), results));
  });
});
