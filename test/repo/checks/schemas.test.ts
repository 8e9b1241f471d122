import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readPlan } from "../../../src/lab/run/read-plan.ts";
import { REPORT_SCHEMA } from "../../../src/lab/run/report-schema.ts";
import { SCENARIO_SCHEMA } from "../../../src/lab/scenario/file/index.ts";
import { filesBelow, read } from "./sources.ts";

const schemaText = (schema: object) => `${JSON.stringify(schema, undefined, 2)}\n`;

describe("published schemas", () => {
  it("docs/lab-scenario.schema.json matches the code", () => {
    assert.equal(read("docs/lab-scenario.schema.json"), schemaText(SCENARIO_SCHEMA), outdated("scenario"));
  });

  it("docs/lab-report.schema.json matches the code", () => {
    assert.equal(read("docs/lab-report.schema.json"), schemaText(REPORT_SCHEMA), outdated("report"));
  });
});

it("every example scenario is valid", async () => {
  const files = filesBelow("docs/examples/lab", [".yaml"]);
  assert.ok(files.length > 0);
  for (const file of files) await assert.doesNotReject(readPlan(file), file);
});

function outdated(name: string): string {
  return `out of date: make build && bin/lab schema ${name} > docs/lab-${name}.schema.json`;
}
