import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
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

test("an agent's path is relative to the file, and one from the command line to the current folder", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "plan-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "x.yaml");
  writeFileSync(
    file,
    "{ name: x, hosts: [{ name: a, public: 203.0.113.1 }], agents: { old: { path: kg } } }",
  );
  writeFileSync(join(folder, "kg"), "", { mode: 0o755 });
  assert.equal((await readPlan(file)).agents.get("old")?.path, join(folder, "kg"));
  const { agents } = await readPlan(file, new Map([["old", "bin/kg"]]));
  assert.equal(agents.get("old")?.path, resolve("bin/kg"));
});

test("names what was pasted along with a scenario, and reads the encodings of Windows", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-pasted-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "x.yaml");
  const read = (content: string | Buffer) => {
    writeFileSync(file, content);
    return readPlan(file);
  };
  const text = "name: one\nhosts:\n  - { name: y, public: 203.0.113.11 }\n";
  await assert.rejects(read(`\`\`\`yaml\n${text}\`\`\`\n`), /x.yaml:1: .*remove the Markdown fence/);
  await assert.rejects(read(text.replace(" one", "\u00a0one")), /x.yaml:1: .*non-breaking space/);
  await assert.rejects(read(text.replace(", public", ",\u00a0public")), /x.yaml:3: .*non-breaking space/);
  for (const encoding of ["utf8", "utf16le"] as const)
    assert.equal((await read(Buffer.from(`\ufeff${text}`, encoding))).scenario.name, "one");
});
