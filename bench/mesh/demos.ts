import { spawnSync } from "node:child_process";
import { type Benchmark, count, seconds } from "../harness.ts";
import { changedSince, traces } from "./traces.ts";

export const demo = demoBenchmark("demo", "The demo", 60);
export const clustersDemo = demoBenchmark("demo-clusters", "The demo of joined clusters", 90);

function demoBenchmark(target: string, title: string, goalSeconds: number): Benchmark {
  return {
    name: target,
    title,
    method: `Runs \`make ${target} ONCE=1\` twice, and then looks for processes, namespaces, mounts, files and network changes.`,
    async run() {
      const before = traces();
      const [first, second] = [runDemo(target), runDemo(target)];
      const leftovers = await changedSince(before);
      return {
        figures: [
          seconds(
            "The slower run, including the build",
            [Math.max(first.seconds, second.seconds)],
            goalSeconds,
            second.summary,
          ),
          count("Leftovers", leftovers.length, 0, leftovers[0]),
        ],
      };
    },
  };
}

function runDemo(target: string) {
  const started = performance.now();
  const { status, stdout, stderr } = spawnSync("make", [target, "ONCE=1"], {
    encoding: "utf8",
    // Relaxes the lab's own timeouts, so that a slow run is measured rather than aborted.
    env: { ...process.env, KILOMESH_LAB_PATIENCE: "3" },
  });
  const summary = /(\d+)\/\1 paths ok/.exec(stdout)?.[0];
  if (status !== 0 || summary === undefined)
    throw new Error(`make ${target} exited with ${status}: ${`${stdout}\n${stderr}`.trim().slice(-300)}`);
  return { seconds: (performance.now() - started) / 1000, summary };
}
