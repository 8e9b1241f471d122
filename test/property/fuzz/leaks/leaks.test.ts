/** docs/development/testing.md describes the scenarios and what is checked. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { runs } from "../runs.ts";
import { scenarios } from "./scenarios.ts";
import { violationsOf } from "./violations.ts";

describe("a mesh with faulty objects, on hosts where other programs interfere", () => {
  it("neither leaks nor loops, and keeps the paths that the faults do not concern", () => {
    fc.assert(
      fc.property(scenarios(), (scenario) => assert.deepEqual(violationsOf(scenario).slice(0, 5), [])),
      runs(12),
    );
  });
});
