// Runs the suites of scripts/suites/table.mjs in parallel. The last line is "N passed, N failed".
// usage: node scripts/suites.mjs [--full] [NAME...]     default: the suites of `make test`; --full: all, with variants
//        node scripts/suites.mjs --list
// Each process logs to .build/logs. The run continues after a failure, so that it reports all of them.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename, dirname } from "node:path";
import { containment, environmentOf, readReport, reportFile, testFiles } from "./suites/process.mjs";
import { schedule } from "./suites/schedule.mjs";
import { SUITES } from "./suites/table.mjs";

/** Most tests wait half of the time. The cap protects memory and the kernel's shared neighbour table. */
const SLOTS = Number(process.env.JOBS || Math.min(2 * availableParallelism(), 6));

/** Enough to build Kubernetes on two slow cores while tests run. */
const COMMAND_TIMEOUT = "60m";

/** The loss meter's error when its sender paused (src/lab/probes/stream-result.ts). */
const STALLED = /stalled: it sent \d+ of \d+ pings/;

// A virtual machine is sometimes paused as a whole. This process is idle, so a late timer reveals that.
let machinePauses = 0;
let lastTick = Date.now();
setInterval(() => {
  if (Date.now() - lastTick > 1000) machinePauses += 1;
  lastTick = Date.now();
}, 100).unref();

const children = new Set();
process.chdir(dirname(import.meta.dirname));
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, interrupt);
process.exitCode = await main(process.argv.slice(2));

async function main(args) {
  const all = Object.keys(SUITES);
  if (args.includes("--list")) {
    console.log(all.join("\n"));
    return 0;
  }
  const named = args.filter((arg) => arg !== "--full");
  const unknown = named.find((name) => !all.includes(name));
  if (unknown !== undefined) return usage(`there is no suite ${unknown} (choose from ${all.join(", ")})`);
  if (!(SLOTS >= 1)) return usage(`JOBS must be a positive number, not ${process.env.JOBS}`);
  const isWholeRun = named.length === 0;
  if (isWholeRun && process.getuid() !== 0)
    return usage("network namespaces need root; `make check` does not");
  const names = all.filter((name) =>
    isWholeRun ? args.includes("--full") || !SUITES[name].full : named.includes(name),
  );

  mkdirSync(".build/logs", { recursive: true });
  const jobs = jobsOf(names, args.includes("--full"));
  const before = isWholeRun ? listResources() : [];
  await schedule(jobs, SLOTS, runJob);
  const leftovers = isWholeRun ? listResources().filter((line) => !before.includes(line)) : [];
  return summarize(jobs, leftovers);
}

function usage(message) {
  console.error(`cannot run the tests: ${message}`);
  return 2;
}

/** One job for each distinct setup command, then one for each test process. */
function jobsOf(names, isFull) {
  const commands = new Set(names.flatMap((name) => SUITES[name].needs ?? []));
  const setup = [...commands].map((command) => {
    const name = `setup+${command.replaceAll(/scripts\/|KILOMESH_/g, "").replaceAll(/[^\w.]+/g, "-")}`;
    // One at a time, because several of them use apt.
    return { suite: "setup", name, command, lock: "setup", weight: 2, after: [] };
  });
  const tests = names.flatMap((suite) => {
    const { needs = [], alone = [], variants = [], split } = SUITES[suite];
    const job = {
      ...SUITES[suite],
      suite,
      name: suite,
      after: setup.filter(({ command }) => needs.includes(command)),
    };
    if (!split) return [job];
    const files = testFiles(job);
    const isVariant = (file, variant) => job.paths.some((path) => file === `${path}/${variant}.test.ts`);
    const stale = variants.find((variant) => !files.some((file) => isVariant(file, variant)));
    if (stale !== undefined) throw new Error(`cannot run suite ${suite}: it has no variant ${stale}`);
    if (files.length <= 1) return [job];
    return files
      .filter((file) => isFull || !variants.some((variant) => isVariant(file, variant)))
      .map((file) => ({
        ...job,
        name: `${suite}+${basename(file, ".test.ts")}`,
        paths: [file],
        ...(alone.includes(file) && { weight: Infinity }),
      }));
  });
  // Jobs that must run alone go last, where waiting for an idle machine costs least.
  return [...setup, ...tests.sort((a, b) => (a.weight === Infinity) - (b.weight === Infinity))];
}

async function runJob(job) {
  const started = performance.now();
  const log = `.build/logs/${job.name}.log`;
  writeFileSync(log, "");
  console.log(`start         ${job.name}`);
  const pausesBefore = machinePauses;
  let result = await attempt(job, log);
  const onlyStalled = result.failures.length > 0 && result.failures.every((line) => STALLED.test(line));
  if (onlyStalled && machinePauses > pausesBefore) {
    console.log(
      `${job.name}: the machine paused during a measurement; repeating once after:\n${result.failures.join("\n")}`,
    );
    result = await attempt(job, log);
  }
  job.result = { ...result, seconds: (performance.now() - started) / 1000 };
  const ok = result.failures.length === 0;
  if (!ok) process.stdout.write(readFileSync(log));
  console.log(`${ok ? "ok  " : "FAIL"} ${duration(job.result.seconds)}  ${job.name}`);
}

async function attempt(job, log) {
  const missing = job.after.find(({ result }) => result.failures.length > 0);
  if (missing !== undefined) return { passed: 0, failures: [`not run, because ${missing.command} failed`] };
  rmSync(reportFile(job.name), { force: true });
  const [program, ...args] = commandLine(job);
  const env = job.command === undefined ? { ...process.env, KILOMESH_BUILT: "1" } : environmentOf(job);
  const file = openSync(log, "a");
  // Linux may divide CPU time by session, and each lab daemon has its own, so give each job one too.
  const child = spawn(program, args, { env, stdio: ["ignore", file, file], detached: true });
  closeSync(file);
  children.add(child);
  const [status, signal] = await once(child, "exit");
  children.delete(child);
  const report = readReport(job.name);
  if (status !== 0 && report.failures.length === 0)
    report.failures.push(`ended with ${signal ?? status}; see ${log}`);
  return report;
}

function commandLine({ suite, name, command, paths }) {
  if (command === undefined) return [process.execPath, "scripts/test.mjs", name, ...paths];
  const limited = ["timeout", "--verbose", "--kill-after=10", COMMAND_TIMEOUT, "sh", "-c", command];
  // Setup installs packages, which must see the machine's own processes.
  return suite === "setup" ? limited : [...containment(name), ...limited];
}

function interrupt(signal) {
  for (const { pid } of children) process.kill(-pid, signal);
  process.kill(process.pid, signal);
}

function summarize(jobs, leftovers) {
  const sum = (list, count) => list.reduce((total, { result }) => total + count(result), 0);
  console.log(
    `\nFinished in ${duration(process.uptime()).trim()}. Suites, with the summed time of their processes:`,
  );
  for (const suite of new Set(jobs.map((job) => job.suite))) {
    const own = jobs.filter((job) => job.suite === suite);
    const failed = sum(own, ({ failures }) => failures.length);
    const counts = `${sum(own, ({ passed }) => passed)} passed, ${failed} failed`;
    const outcome = own[0].command !== undefined && failed === 0 ? "ok" : counts;
    console.log(`${duration(sum(own, ({ seconds }) => seconds))}  ${suite}: ${outcome}`);
  }
  const failures = [
    ...jobs.flatMap(({ name, result }) => result.failures.map((line) => `${name}: ${line}`)),
    ...leftovers.map((line) => `left behind: ${line}`),
  ];
  for (const line of failures) console.log(`\nFAILED ${line}`);
  console.log(`\n${sum(jobs, ({ passed }) => passed)} passed, ${failures.length} failed`);
  return failures.length === 0 ? 0 : 1;
}

function listResources() {
  return execFileSync("bash", ["scripts/suites/list-resources.sh"], { encoding: "utf8" })
    .split("\n")
    .filter(Boolean);
}

function duration(seconds) {
  return `${seconds.toFixed(0).padStart(5)} s`;
}
