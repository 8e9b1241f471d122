import assert from "node:assert/strict";
import { test } from "node:test";
import { readPlan } from "./read-plan.ts";

test("stops reading an endless file", async () => {
  await assert.rejects(readPlan("/dev/zero"), {
    message: "cannot read /dev/zero: it is longer than 1000000 bytes",
    code: "scenario",
  });
});

test("reports a directory and a missing file", async () => {
  await assert.rejects(readPlan("/"), /^LabError: cannot read \/: EISDIR/);
  await assert.rejects(readPlan("/nowhere.yaml"), /^LabError: cannot read \/nowhere.yaml: ENOENT/);
});

test("reads an example into a plan", async () => {
  const { scenario } = await readPlan("docs/examples/lab/demo.yaml");
  assert.equal(scenario.places?.length, 3);
});
