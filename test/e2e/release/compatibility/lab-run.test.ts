import assert from "node:assert/strict";
import { test } from "node:test";
import { REPORT_SCHEMA } from "../../../../src/lab/run/report-schema.ts";
import { validate } from "../../../../src/lab/scenario/file/index.ts";
import { CURRENT, RELEASED, run } from "./released.ts";

test("the released demo scenario passes in both labs, and both reports fit the current schema", () => {
  for (const version of [RELEASED, CURRENT]) {
    const { status, stdout, stderr } = run(version, "lab", [
      "run",
      "docs/examples/lab/demo.yaml",
      "-o",
      "json",
    ]);
    assert.equal(status, 0, stderr);
    assert.deepEqual(validate(REPORT_SCHEMA, JSON.parse(stdout)), []);
  }
});
