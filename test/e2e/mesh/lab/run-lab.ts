/** Runs the built `lab` program and collects its output. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { REPORT_SCHEMA, type Report } from "../../../../src/lab/run/report-schema.ts";
import { pathText, validate } from "../../../../src/lab/scenario/file/index.ts";

export const TWO_HOSTS = `
name: two
hosts:
  - { name: a, public: 203.0.113.1 }
  - { name: b, public: 203.0.113.2 }
`;

interface Run {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export async function lab(args: readonly string[], input = "", environment = {}): Promise<Run> {
  const env = { ...process.env, ...environment };
  const child = spawn(process.execPath, ["dist/lab.cjs", ...args], { env });
  const run = { stdout: "", stderr: "" };
  child.stdout.on("data", (data: Buffer) => {
    run.stdout += data.toString();
  });
  child.stderr.on("data", (data: Buffer) => {
    run.stderr += data.toString();
  });
  child.stdin.end(input);
  const [status] = (await once(child, "close")) as [number | null];
  return { status, ...run };
}

/**
 * Runs an example scenario, asserts that it passes and that its report fits the schema, and returns the
 * report.
 */
export async function report(name: string, ...flags: string[]): Promise<Report> {
  const { status, stdout, stderr } = await lab([
    "run",
    `docs/examples/lab/${name}.yaml`,
    "-o",
    "json",
    ...flags,
  ]);
  assert.notEqual(stdout, "", stderr);
  const parsed = JSON.parse(stdout) as Report;
  const schemaErrors = validate(REPORT_SCHEMA, parsed).map(
    ({ path, message }) => `${pathText(path)} ${message}`,
  );
  assert.deepEqual(schemaErrors, []);
  assert.deepEqual([parsed.failures, parsed.error], [[], undefined]);
  assert.deepEqual([status, parsed.ok], [0, true]);
  assert.doesNotMatch(stdout, /privateKey|presharedKey/);
  return parsed;
}
