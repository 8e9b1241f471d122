/**
 * Runs the benchmarks or groups named in the arguments. Exits with 1 if one cannot be measured, or misses a
 * goal by more than the tolerance.
 *
 * With RECORD=1, the group `all` rewrites bench/results.json and docs/benchmarks.md. Other runs are saved in
 * .build, so that the page never mixes runs. The name `tables` regenerates the page without measuring.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { errorMessage } from "../src/runtime/index.ts";
import { serveFleet } from "./agent/api-server.ts";
import { serveDevice } from "./agent/fake-device.ts";
import { FLEET_DEVICE, FLEET_SERVER } from "./agent/fleet.ts";
import { BENCHMARKS, GROUPS } from "./catalogue.ts";
import { figureLine, judge, type Result } from "./harness.ts";
import { describeMachine, markdownTable, PAGE, pageText, RESULTS, type Run } from "./page.ts";

async function main(args: readonly string[]): Promise<number> {
  if (args.join() === "tables") {
    writeFileSync(PAGE, pageText(JSON.parse(readFileSync(RESULTS, "utf8"))));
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
  let exitCode = 0;
  for (const benchmark of BENCHMARKS.filter((each) => selected.includes(each))) {
    console.log(`\n${benchmark.title}`);
    try {
      const result = await benchmark.run();
      results[benchmark.name] = result;
      if (result.table) console.log(markdownTable(result.table));
      for (const figure of result.figures) console.log(figureLine(figure));
      if (result.figures.some((figure) => judge(figure).fails)) exitCode = 1;
    } catch (error) {
      console.log(`MISS  ${benchmark.name}: cannot be measured: ${errorMessage(error)}`);
      exitCode = 1;
    }
  }
  if (process.env.RECORD === "1") record({ machine, minutes: Math.round(process.uptime() / 60), results });
  return exitCode;
}

function record(run: Run): void {
  const isComplete = BENCHMARKS.every(({ name }) => name in run.results);
  const file = isComplete ? RESULTS : ".build/bench-results.json";
  writeFileSync(file, `${JSON.stringify(run, undefined, 1)}\n`);
  if (isComplete) writeFileSync(PAGE, pageText(run));
  console.log(
    isComplete ? `\nwrote ${file} and ${PAGE}` : `\nwrote ${file}; only a complete run updates ${PAGE}`,
  );
}

// The agent benchmarks start this program again, as the daemons inside their lab.
const [first, file = ""] = process.argv.slice(2);
if (first === FLEET_DEVICE) serveDevice(file);
else if (first === FLEET_SERVER) serveFleet(JSON.parse(readFileSync(file, "utf8")));
else
  main(process.argv.slice(2)).then((exitCode) => {
    process.exitCode = exitCode;
  });
