/** Real clusters: what their tests measure (test/e2e/cluster). They run once, for all claims. */
import { spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { FIGURES_FILE, type Figures, readFigures } from "../../test/e2e/cluster/figures.ts";
import type { Claim, ClaimKind } from "./claim.ts";
import { once } from "./once.ts";

const LOG = ".build/prove-cluster.log";

interface Run {
  readonly figures: Partial<Figures>;
  /** `N passed, N failed` */
  readonly summary: string;
  readonly failed: number;
}

const run = once(async (): Promise<Run> => {
  rmSync(FIGURES_FILE, { force: true });
  const { stdout, stderr } = spawnSync(process.execPath, ["scripts/suites.mjs", "cluster"], {
    encoding: "utf8",
    maxBuffer: 1 << 26,
  });
  writeFileSync(LOG, `${stdout}${stderr}`);
  const [, summary = "", failed] = /^(\d+ passed, (\d+) failed)$/m.exec(stdout) ?? [];
  if (failed === undefined) throw new Error(`the tests gave no result (${LOG})`);
  return { figures: readFigures(), summary, failed: Number(failed) };
});

/** Between pods of different nodes. */
const STREAMS = "four streams of 100 a second";

export const REAL_CLUSTER_CLAIMS: readonly Claim[] = [
  claim("count", 0, "chart upgraded from the last version: pings lost", "lostInUpgrade", STREAMS),
  claim("count", 0, "rolling update of the agent: pings lost", "lostInRollingUpdate", STREAMS),
  claim("count", 0, "leader's node drained: pings lost by pods that stay", "lostInDrain", STREAMS),
  claim("count", 0, "agents deleted and installed again: pings lost", "lostInReinstallation", STREAMS),
  claim("time", 7, "tunnel pod replaced: silence of its node", "tunnelSilence"),
  claim("count", 0, "tunnel pod replaced: pings lost between other nodes", "lostElsewhere"),
  claim("count", 0, "tunnel pod replaced: packets in clear between places", "packetsInClear"),
  claim("time", 90, "leader's machine killed: silence of the other node of its place", "leaderSilence"),
  claim("count", 0, "chart removed: traces left on hosts and Nodes", "tracesLeft"),
  claim(
    "time",
    60,
    "two clusters: from the first of two commands to pods that reach each other",
    "secondsToJoin",
  ),
  {
    name: "tests of real clusters that fail",
    kind: "count",
    goal: 0,
    unit: "",
    beside: async () => `${(await run()).summary}; ${LOG}`,
    measure: async () => [(await run()).failed],
  },
];

function claim(kind: ClaimKind, goal: number, name: string, figure: keyof Figures, beside?: string): Claim {
  return {
    name,
    kind,
    goal,
    unit: kind === "time" ? "s" : "",
    beside: beside === undefined ? undefined : async () => beside,
    measure: async () => {
      const value = (await run()).figures[figure];
      if (value === undefined) throw new Error(`its test failed before (${LOG})`);
      return [value];
    },
  };
}
