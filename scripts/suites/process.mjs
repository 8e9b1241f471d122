// The environment, namespaces, files and report of a test process. Paths are relative to the repository root.
import { execFileSync, spawnSync } from "node:child_process";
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

/**
 * The command prefix that contains a test process (see contain.sh). It is empty, after a notice, where a user or
 * a container may not create namespaces, so that `make check` still runs there.
 */
export function containment(name, { ownNetwork = false } = {}) {
  const flags = ["--pid", "--fork", "--kill-child", "--mount-proc"];
  if (process.getuid() !== 0) flags.push("--map-current-user");
  if (ownNetwork) flags.push("--net");
  else if (spawnSync("unshare", [...flags, "true"]).status !== 0) {
    console.error(`${name}: cannot create a PID namespace, so leaked processes will keep running`);
    return [];
  }
  const script = ["sh", "scripts/suites/contain.sh", reportFile(name), flags.join(" ")];
  return ["setpriv", "--pdeathsig", "TERM", ...script];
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
