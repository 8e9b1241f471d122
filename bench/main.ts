/**
 * Runs the benchmarks or groups named in the arguments. Exits with 1 if one cannot be measured, or misses a
 * goal by more than the tolerance.
 *
 * With RECORD=1, each of the `RECORDINGS` that ran completely rewrites its results and docs/benchmarks.md.
 * Partial results are saved only in .build, so that a group never mixes runs. The name `tables` regenerates the
 * page without measuring. `simulate SHAPE` serves one of the dashboard's simulated clusters until it is interrupted.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { errorMessage } from "../src/runtime/index.ts";
import { serveFleet } from "./agent/api-server.ts";
import { serveAgents } from "./agent/fake-agents.ts";
import { serveDevice } from "./agent/fake-device.ts";
import { FLEET_AGENTS, FLEET_DEVICE, FLEET_SERVER } from "./agent/fleet.ts";
import { SIMULATED_AGENTS, simulateAgents } from "./api-load/simulated-agents.ts";
import { BENCHMARKS, GROUPS, RECORDINGS } from "./catalogue.ts";
import { serveSimulatedCluster } from "./dashboard/cluster.ts";
import { figureLine, judge, type Result, sum } from "./harness.ts";
import { describeMachine, markdownTable, PAGE, pageText, type Run } from "./page.ts";

async function main(args: readonly string[]): Promise<number> {
  if (args.join() === "tables") {
    writePage();
    return 0;
  }
  const lookUp = (name: string) => GROUPS[name] ?? BENCHMARKS.filter((each) => each.name === name);
  const selected = (args.length > 0 ? args : ["default"]).flatMap(lookUp);
  if (args.some((name) => lookUp(name).length === 0)) {
    const names = [...Object.keys(GROUPS), ...BENCHMARKS.map(({ name }) => name)];
    console.error(`cannot run "${args.join(" ")}": choose from ${names.join(", ")}`);
    return 2;
  }
  const machine = describeMachine();
  console.log(`on ${machine}`);
  const results: Record<string, Result> = {};
  const minutes: Record<string, number> = {};
  let exitCode = 0;
  for (const benchmark of BENCHMARKS.filter((each) => selected.includes(each))) {
    console.log(`\n${benchmark.title}`);
    try {
      const started = performance.now();
      const result = await benchmark.run();
      minutes[benchmark.name] = (performance.now() - started) / 60_000;
      results[benchmark.name] = result;
      if (result.table) console.log(markdownTable(result.table));
      for (const figure of result.figures) console.log(figureLine(figure));
      if (result.figures.some((figure) => judge(figure).fails)) exitCode = 1;
    } catch (error) {
      console.log(`MISS  ${benchmark.name}: cannot be measured: ${errorMessage(error)}`);
      exitCode = 1;
    }
  }
  if (process.env.RECORD === "1") record(machine, results, minutes);
  return exitCode;
}

function record(machine: string, results: Record<string, Result>, minutes: Record<string, number>): void {
  for (const { group, file, benchmarks } of RECORDINGS) {
    const measured = Object.entries(results).filter(([name]) =>
      benchmarks.some((each) => each.name === name),
    );
    if (measured.length === 0) continue;
    const run: Run = {
      machine,
      minutes: Math.round(sum(measured.map(([name]) => minutes[name] ?? 0))),
      results: Object.fromEntries(measured),
    };
    const isComplete = measured.length === benchmarks.length;
    const target = isComplete ? file : `.build/bench-${group}.json`;
    writeFileSync(target, `${JSON.stringify(run, undefined, 1)}\n`);
    if (isComplete) writePage();
    console.log(
      isComplete
        ? `\nwrote ${target} and ${PAGE}`
        : `\nwrote ${target}; only a complete run of the group ${group} updates ${PAGE}`,
    );
  }
}

function writePage(): void {
  writeFileSync(
    PAGE,
    pageText((file) => JSON.parse(readFileSync(file, "utf8"))),
  );
}

// The agent benchmarks start this program again, as the daemons inside their lab.
const [first, file = ""] = process.argv.slice(2);
if (first === FLEET_DEVICE) serveDevice(file);
else if (first === FLEET_AGENTS) serveAgents(JSON.parse(readFileSync(file, "utf8")));
else if (first === FLEET_SERVER) serveFleet(JSON.parse(readFileSync(file, "utf8")));
else if (first === SIMULATED_AGENTS) void simulateAgents(JSON.parse(readFileSync(file, "utf8")));
else if (first === "simulate") serveSimulatedCluster(file);
else
  main(process.argv.slice(2)).then((exitCode) => {
    process.exitCode = exitCode;
  });
