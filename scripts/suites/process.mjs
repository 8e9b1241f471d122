// The environment, files and report of a test process. Paths are relative to the repository root.
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { KUBECTL } from "./table.mjs";

/** The variables for a suite's tests or command. */
export function environmentOf({ defaults, env, needs = [] }) {
  const all = { ...defaults, ...process.env, ...env };
  if (needs.includes(KUBECTL))
    all.PATH = `${dirname(execFileSync(KUBECTL, { encoding: "utf8" }))}:${all.PATH}`;
  return all;
}

/** The test files at or below `paths`, sorted. */
export function testFiles({ paths, leaveOut = [] }) {
  return paths
    .flatMap((path) =>
      statSync(path).isDirectory()
        ? readdirSync(path, { recursive: true }).map((name) => join(path, name))
        : path,
    )
    .filter((file) => file.endsWith(".test.ts") && !leaveOut.some((path) => isBelow(file, path)))
    .sort();
}

/** Also true for the path itself. */
export function isBelow(file, path) {
  return !relative(path, file).startsWith("..");
}

/** scripts/reporter.mjs appends a line as each test ends, so the results before a crash still count. */
export function reportFile(name) {
  return `.build/${name}.report`;
}

/** The number of tests that passed, and a line for each that did not. */
export function readReport(name) {
  const lines = existsSync(reportFile(name)) ? readFileSync(reportFile(name), "utf8").split("\n") : [];
  return {
    passed: lines.filter((line) => line === "pass").length,
    failures: lines.filter((line) => line !== "" && line !== "pass"),
  };
}
