/** Compares docs/reference/doctor.md with the code. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PROBLEM_REASONS } from "../../../src/mesh/index.ts";
import { simulate } from "../../../src/status/doctor/evidence.test-kit.ts";
import { CHECKS, diagnose, FINDING_CODES } from "../../../src/status/doctor/index.ts";
import { read } from "../checks/sources.ts";
import { tableAfter } from "../checks/tables.ts";

const DOCUMENT = "docs/reference/doctor.md";

describe("the manual of kgctl doctor", () => {
  it("has a cause and a fix for every code, and leaves the planner's to their own page", () => {
    const rows = tableAfter(DOCUMENT, "| Code | Severity |");
    assert.deepEqual(
      rows.map(([code]) => code),
      FINDING_CODES.map((code) => `\`${code}\``),
    );
    assert.deepEqual(
      rows.filter((cells) => cells.length !== 4 || cells.includes("")),
      [],
    );
    assert.deepEqual(
      FINDING_CODES.filter((code) => code in PROBLEM_REASONS),
      [],
    );
  });

  it("shows the fields of the JSON report, and names every check", () => {
    const example = JSON.parse(/```json\n(.*?)```/s.exec(read(DOCUMENT))?.[1] ?? "");
    const report = diagnose(simulate({ size: 2, drops: (from) => from === "n1" }));
    const fields = ({ summary, findings: [finding] }: typeof report) =>
      [summary, finding, finding?.details].map((object) => Object.keys(object ?? {}).sort());
    assert.deepEqual(fields(example), fields(report));
    assert.deepEqual([example.version, Object.keys(example)], [report.version, Object.keys(report)]);
    for (const check of CHECKS) assert.ok(read(DOCUMENT).includes(`\`${check}\``), check);
  });
});
