/** Runs the test runner on made-up suites. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";

/**
 * Runs a copy of the runner with another table of suites, and returns its output and exit code.
 * @param meanwhile a shell command that runs beside it in the same folder. `$!` is the runner.
 */
export function runSuites(suites: object, tests: readonly string[], meanwhile = ":", flags = ""): string {
  const root = mkdtempSync(".build/runner-");
  cpSync("scripts", `${root}/scripts`, { recursive: true });
  const table = `export const KUBECTL = "", BUILD = "", SUITES = ${JSON.stringify(suites)};`;
  writeFileSync(`${root}/scripts/suites/table.mjs`, table);
  mkdirSync(`${root}/test`);
  for (const [index, source] of tests.entries()) writeFileSync(`${root}/test/${index}.test.ts`, source);
  const script = `"$0" scripts/suites.mjs ${flags} "$@" & ${meanwhile}; wait $!`;
  const { status, stdout } = spawnSync("sh", ["-c", script, process.execPath, ...Object.keys(suites)], {
    cwd: root,
    env: { PATH: process.env.PATH },
    encoding: "utf8",
  });
  rmSync(root, { recursive: true });
  return `${stdout}exit ${status}`;
}
