/** Tests of the test runner. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { runSuites } from "./runner.ts";

const BEGIN = 'import { test } from "node:test";\n';

describe("scripts/test.mjs", () => {
  it("passes when every test passes", () => {
    assert.deepEqual(run("good", `${BEGIN} test("a", () => {}); test("b", () => {});`), {
      status: 0,
      passed: 2,
      failed: 0,
    });
  });

  it("a failed test fails the suite", () => {
    const failing = `${BEGIN} test("a", () => {}); test("b", () => { throw new Error("wrong"); });`;
    assert.deepEqual(run("bad", failing), { status: 1, passed: 1, failed: 1 });
  });

  it("skipped and todo tests fail the suite", () => {
    const skipping = `${BEGIN} test("a", () => {}); test("b", { skip: true }, () => {}); test("c", { todo: true }, () => {});`;
    assert.deepEqual(run("skipped", skipping), { status: 1, passed: 1, failed: 2 });
  });

  it("no test at all fails the suite", () => {
    assert.deepEqual(run("empty", "export {};"), { status: 1, passed: 0, failed: 1 });
  });

  it("a process that ends early fails the suite", () => {
    const crashing = `${BEGIN} test("a", () => {}); test("b", () => process.exit(0));`;
    const { status, failed } = run("crash", crashing);
    assert.deepEqual({ status, failed }, { status: 1, failed: 1 });
  });
});

describe("scripts/suites.mjs", () => {
  const passing = `${BEGIN} test("a", () => {});`;
  const throwing = (message: string) => `${BEGIN} test("b", () => { throw new Error("${message}"); });`;

  it("sums up the processes of a suite, and runs a shared setup command once, before them", () => {
    const needs = ["sleep 0.2; mkdir ready"];
    const suites = { one: { paths: ["test"], split: true, needs }, two: { command: "test -d ready", needs } };
    assert.match(runSuites(suites, [passing, passing]), /\n2 passed, 0 failed\nexit 0$/);
  });

  it("runs variants only in a full run", () => {
    const suites = { one: { paths: ["test"], split: true, variants: ["1"] } };
    assert.match(runSuites(suites, [passing, passing]), /\n1 passed, 0 failed\nexit 0$/);
    assert.match(runSuites(suites, [passing, passing], ":", "--full"), /\n2 passed, 0 failed\nexit 0$/);
  });

  it("counts failed tests, commands and setup, and the suites that could not run", () => {
    const suites = {
      one: { paths: ["test"], split: true },
      two: { command: "exit 3" },
      three: { command: "true", needs: ["false"] },
    };
    const output = runSuites(suites, [throwing("wrong"), passing]);
    assert.match(output, /FAILED three: not run, because false failed\n\n1 passed, 4 failed\nexit 1$/);
    assert.doesNotMatch(output, /repeating/);
  });

  it("names the exit status and the last output of a failed command in its summary", () => {
    const running = (script: string) =>
      `import { execSync } from "node:child_process"; import { test } from "node:test";
      test("a", () => void execSync(${JSON.stringify(script)}));`;
    const tests = [running("seq 5000; exit 3"), running("kill -KILL $$")];
    const output = runSuites({ one: { paths: ["test"] } }, tests);
    assert.match(output, /^FAILED one: .* ended with 3 after: .{0,1000} 4999 \| 5000$/m);
    assert.match(output, /^FAILED one: .* ended with SIGKILL$/m);
  });

  it("repeats a stalled measurement only if the machine paused, and only once", () => {
    const stall = `echo "fail stalled: it sent 1 of 200 pings" | tee .build/one.report`;
    const pause = "until test -e paused; do sleep 0.05; done; kill -STOP $!; sleep 1.2; kill -CONT $!";
    const command = `touch paused; until test -e resumed; do sleep 0.05; done; sleep 0.2; echo attempt; ${stall}`;
    const output = runSuites({ one: { command } }, [], `${pause}; touch resumed`);
    assert.equal(output.match(/^attempt$/gm)?.length, 2);
    assert.match(output, /\n0 passed, 1 failed\nexit 1$/);
    assert.doesNotMatch(runSuites({ one: { command: stall } }, []), /repeating/);
  });

  it("keeps apart suites that share a lock or exceed the slots", () => {
    for (const limit of [{ lock: "x" }, { weight: 100 }]) {
      const suite = { command: "mkdir busy && sleep 0.2 && rmdir busy", ...limit };
      assert.match(runSuites({ one: suite, two: suite }, []), /exit 0$/);
    }
  });
});

function run(name: string, source: string): { status: number | null; passed: number; failed: number } {
  const folder = `.build/runner-fixture-${name}`;
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/fixture.test.ts`, source);
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const suite = `runner-fixture-${name}`;
  const { status, stdout } = spawnSync(process.execPath, ["scripts/test.mjs", suite, folder], {
    env,
    encoding: "utf8",
  });
  const [, passed = Number.NaN, failed = Number.NaN] =
    /(\d+) passed, (\d+) failed\n$/.exec(stdout)?.map(Number) ?? [];
  rmSync(folder, { recursive: true });
  for (const product of ["report", "test.mjs"]) rmSync(`.build/${suite}.${product}`, { force: true });
  return { status, passed, failed };
}
