/** The time that the shipped `kg plan` takes to read the Nodes of a very large cluster. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { dump } from "js-yaml";
import { fleetNodes, nameOf } from "./agent/nodes.ts";
import { type Benchmark, quantity, seconds } from "./harness.ts";

const NODES = 5_000;
const ROUNDS = 3;
const GOAL_SECONDS = 10;

export const manifests: Benchmark = {
  name: "manifests",
  title: "Planning from a large dump",
  method: `\`kg plan\` reads a List of ${quantity(NODES)} Nodes with 50 images each, laid out as \`kubectl get nodes\` prints it, and plans one leader. The figure is the median CPU time of all threads in ${ROUNDS} runs.`,
  async run() {
    const items = fleetNodes({ nodes: NODES, granularity: "location", now: 1_700_000_000 });
    const list = { apiVersion: "v1", items, kind: "List", metadata: { resourceVersion: "" } };
    const texts = {
      YAML: dump(list, { seqNoIndent: true, lineWidth: -1, noRefs: true, sortKeys: true }),
      JSON: JSON.stringify(list, undefined, 4),
    };
    const folder = mkdtempSync(join(tmpdir(), "kilomesh-bench-"));
    try {
      const figures = Object.entries(texts).map(([format, text]) => {
        const file = join(folder, format);
        writeFileSync(file, text);
        const times = Array.from({ length: ROUNDS }, () => cpuSecondsOfPlan(file));
        return seconds(`CPU time for ${format}`, times, GOAL_SECONDS, quantity(text.length / 1e6, "MB"));
      });
      return { figures };
    } finally {
      rmSync(folder, { recursive: true });
    }
  },
};

function cpuSecondsOfPlan(file: string): number {
  // The last line of the shell's `times` has the user and system time of its children.
  const script = 'bin/kg plan -f "$0" --hostname "$1" && times';
  const { status, stdout, stderr } = spawnSync("sh", ["-c", script, file, nameOf(5)], {
    encoding: "utf8",
    maxBuffer: Number.POSITIVE_INFINITY,
  });
  // The first node has no agent annotations.
  if (status !== 0 || !stdout.includes(`The mesh has ${NODES - 1} nodes`))
    throw new Error(`cannot measure kg plan: exit code ${status}: ${stderr}`);
  const times = [...stdout.slice(-100).matchAll(/(\d+)m([\d.]+)s/g)].slice(-2);
  return times.reduce((total, [, minutes, rest]) => total + 60 * Number(minutes) + Number(rest), 0);
}
