// Bundles test files and runs them in one process with Node's test runner.
// usage: node scripts/test.mjs NAME PATH... [-- FILTER]
//   NAME    names the files in .build. With SUITE or SUITE+PART, that suite's variables, namespaces and
//           time limit apply
//   PATH    a test file or folder
//   FILTER  runs only the files whose path contains it
// The last line is "NAME: N passed, N failed". Skipped tests, todo tests and an empty run are failures.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { build } from "esbuild";
import { containment, environmentOf, isBelow, readReport, reportFile, testFiles } from "./suites/process.mjs";
import { BUILD, SUITES } from "./suites/table.mjs";

/** Twice the time of the longest suite on two slow, shared cores. */
const DEFAULT_LIMIT_MINUTES = 40;

const root = dirname(import.meta.dirname);
const [suite, ...rest] = process.argv.slice(2);
process.chdir(root);
const settings = SUITES[suite?.split("+")[0]] ?? {};
const limitMinutes = settings.minutes ?? DEFAULT_LIMIT_MINUTES;
const split = rest.indexOf("--");
const paths = split < 0 ? rest : rest.slice(0, split);
const filter = split < 0 ? "" : (rest[split + 1] ?? "");
if (suite === undefined || paths.length === 0) {
  console.error("usage: node scripts/test.mjs NAME PATH... [-- FILTER]");
  process.exit(2);
}

const missing = paths.find((path) => !existsSync(path));
if (missing !== undefined) {
  console.error(`cannot run suite ${suite}: ${missing} does not exist`);
  process.exit(2);
}

const files = testFiles({ ...settings, paths }).filter((file) => file.includes(filter));
/** The suites that contain these files. Their setup also applies when the files run under another name. */
const owners = Object.values(SUITES).filter((other) =>
  other.paths?.some((path) => files.some((file) => isBelow(file, path))),
);
const bundle = join(root, ".build", `${suite}.test.mjs`);
const report = join(root, reportFile(suite));
mkdirSync(dirname(bundle), { recursive: true });
rmSync(report, { force: true });
if (files.length === 0) {
  console.error(`cannot run suite ${suite}: no *.test.ts below ${paths.join(", ")} matches "${filter}"`);
  process.exit(summarize(1));
}
await bundleTests();
if (process.env.KILOMESH_BUILT === undefined && owners.some(({ needs }) => needs?.includes(BUILD)))
  buildPrograms();
const status = runTests();
process.exit(summarize(status));

async function bundleTests() {
  await build({
    stdin: {
      contents: ["scripts/suites/seed.mjs", ...files]
        .map((file) => `import ${JSON.stringify(resolve(file))};`)
        .join("\n"),
      resolveDir: root,
    },
    outfile: bundle,
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node20",
    packages: "external",
    sourcemap: "inline",
    define: { KILOMESH_VERSION: '"test"' },
    logLevel: "warning",
  });
}

function buildPrograms() {
  const build = spawnSync(process.execPath, [join(root, "scripts/build.mjs")], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  if (build.status !== 0) process.exit(summarize(1));
}

function runTests() {
  const node = [
    process.execPath,
    "--enable-source-maps",
    ...reporter("spec", "stdout"),
    ...reporter("./scripts/reporter.mjs", report),
    bundle,
  ];
  const [command, ...args] = [...isolation(), ...node];
  const run = spawnSync(command, args, {
    env: environmentOf(settings),
    stdio: "inherit",
    timeout: limitMinutes * 60_000,
  });
  if (run.error?.code === "ETIMEDOUT") console.error(`suite ${suite}: killed after ${limitMinutes} minutes`);
  else if (run.error !== undefined) console.error(`cannot run suite ${suite}: ${run.error.message}`);
  return run.status ?? 1;
}

function reporter(name, destination) {
  return [`--test-reporter=${name}`, `--test-reporter-destination=${destination}`];
}

/** The command prefix that runs the tests in their own namespaces. */
function isolation() {
  const isolated = [settings, ...owners].find(({ ownNetwork }) => ownNetwork);
  if (isolated === undefined) return containment(suite);
  if (process.getuid() !== 0) {
    console.error(
      `cannot run suite ${suite}: it creates network namespaces and needs root (run it with sudo)`,
    );
    process.exit(summarize(1));
  }
  const namespaces = containment(suite, isolated);
  if (isolated.hide !== undefined) {
    mkdirSync(isolated.hide, { recursive: true });
    namespaces.push("sh", "-c", 'mount -t tmpfs tmpfs "$0" && exec "$@"', isolated.hide);
  }
  // The guest has its own /tmp. It times out a minute earlier, so that it can still print its console.
  const guest = [process.execPath, "scripts/guest/run.mjs", `--minutes=${limitMinutes - 1}`];
  return isolated.guest
    ? [...containment(suite), ...guest, "env", "--unset=TMPDIR", ...namespaces]
    : namespaces;
}

/** Prints the counts. The exit code is 0 only if tests ran and none of them failed. */
function summarize(exitCode) {
  const { passed, failures } = readReport(suite);
  if (passed + failures.length === 0) console.error(`suite ${suite}: no test ran`);
  const failed = Math.max(failures.length, exitCode !== 0 || passed === 0 ? 1 : 0);
  console.log(`${suite}: ${passed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}
