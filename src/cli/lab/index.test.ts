import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { capturedIo } from "../framework/io.test-kit.ts";
import { runLab } from "./index.ts";

const EXAMPLE = "docs/examples/lab/demo.yaml";

async function lab(...args: string[]) {
  const { io, output } = capturedIo();
  const status = await runLab(args, io);
  return { status, stdout: output.stdout, stderr: output.stderr };
}

describe("lab", () => {
  test("lists the public commands in its help, and hides the helper processes", async () => {
    for (const flag of ["help", "--help", "-h"]) {
      const { status, stdout } = await lab(flag);
      const commands = [...stdout.matchAll(/^ {2}([a-z]+)/gm)].map(([, name]) => name);
      assert.deepEqual([status, commands], [0, ["demo", "run", "check", "faults", "schema", "help"]]);
    }
  });

  for (const args of [
    [],
    ["nonsense"],
    ["demo", "--no-such-flag"],
    ["demo", "--wireguard=other"],
    ["demo", "extra"],
    ["run"],
    ["run", EXAMPLE, "-o", "yaml"],
    ["run", EXAMPLE, "--api=other"],
    ["run", "missing.yaml"],
    ["check", "missing.yaml"],
    ["check", EXAMPLE, EXAMPLE],
    ["faults", "kill"],
    ["schema", "other"],
  ]) {
    test(`exits with 2 for the arguments [${args.join(" ")}]`, async () => {
      const { status, stdout, stderr } = await lab(...args);
      assert.deepEqual([status, stdout], [2, ""]);
      assert.notEqual(stderr, "");
    });
  }

  test("validates a file with check and with run --dry-run", async () => {
    const stdout = `${EXAMPLE}: scenario "demo" is valid (hosts: 7, faults: 0)\n`;
    assert.deepEqual(await lab("check", EXAMPLE), { status: 0, stdout, stderr: "" });
    assert.deepEqual(await lab("run", "--dry-run", EXAMPLE), { status: 0, stdout, stderr: "" });
  });

  const REHEARSAL = "docs/examples/lab/from-kilo.yaml";

  test("checks a file whose agent has no path yet, and says what running it needs", async () => {
    const { status, stdout } = await lab("check", REHEARSAL);
    assert.deepEqual([status, stdout.split("\n")[1]], [0, "To run it, add --agent kilo=PATH"]);
    assert.doesNotMatch((await lab("check", REHEARSAL, "--agent", "kilo=bin/kg")).stdout, /To run it/);
  });

  for (const [flags, message] of [
    [[], /an agent has no path; add --agent kilo=PATH/],
    [["--agent=kilo"], /must be a name and a path/],
    [["--agent=other=bin/kg"], /has no such agent \(it has kilo\)/],
    [["--agent=kilo=/nowhere/kg"], /cannot run \/nowhere\/kg as agent kilo: no such file/],
    [["--agent=kilo=README.md"], /README.md as agent kilo: it is not executable/],
    [["--agent=kilo=bin"], /bin as agent kilo: it is not a file/],
  ] as const) {
    test(`refuses to run another agent with [${flags}]`, async () => {
      const { status, stderr } = await lab("run", REHEARSAL, ...flags);
      assert.equal(status, 2);
      assert.match(stderr, message);
    });
  }

  test("prints the scenario schema by default, and the report schema on request", async () => {
    assert.equal(JSON.parse((await lab("schema")).stdout).title, "Kilomesh lab scenario");
    assert.equal(JSON.parse((await lab("schema", "report")).stdout).title, "Kilomesh lab report");
  });
});
