/** What an idle agent costs: CPU, memory and pauses, also in comparison with release 6704dade. */
import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { NODES_PER_RESYNC_PERIOD } from "../../src/agent/agent.ts";
import { type Benchmark, each, type Figure, median, megabytes, quantity, repeat, using } from "../harness.ts";
import { Fleet, type FleetSetting } from "./fleet.ts";
import { echoCounts } from "./responders.ts";

/** Seconds between two check-ins of a node, and between two resyncs. */
const PERIOD = 30;

/** A new leader claims its location after 10 s, and the device is polled closely at first. */
const WARM_UP_MS = 20_000;

/** The goals are relative to the release. */
const COMPARISONS = [
  { nodes: 200, role: "standby", isPaused: false, goals: { cpu: 1, memory: 1 } },
  { nodes: 200, role: "leader", isPaused: true, goals: { cpu: 0.5, memory: 1 } },
  { nodes: 5_000, role: "leader", isPaused: true, goals: { cpu: 0.2, memory: 0.8 } },
] as const;

const COLUMNS = [
  "Agent",
  "Granularity",
  "Nodes",
  "Idle, % of a core",
  "Echo replies per s",
  "Resident MB",
  "Private MB",
  "Peak MB",
];

export const rest: Benchmark = {
  name: "rest",
  title: "Agent: idle CPU and memory",
  method:
    "The same setup, with every node checking in once in 30 s. Kernels in other namespaces answer the agent's probes, and stand-ins acknowledge its failover messages. Idle CPU is measured over 60 s, which includes two resyncs. Memory is then sampled every second for 15 s, while an endpoint changes every 5 s. Private memory leaves out pages that other processes can share, mostly the Node.js binary. A stall is the slowest answer to requests for `/health` 10 ms apart: for 30 s of an idle agent, and while a node's new allowed-location-ip makes it plan the whole mesh.",
  async run() {
    const settings = [
      { nodes: 100, granularity: "location", goal: 70 } as const,
      ...(["location", "full", "cross"] as const).map((granularity) => ({
        nodes: 5_000,
        granularity,
        goal: 120,
      })),
    ];
    const rows = await each(settings, (setting) =>
      using(Fleet.build(setting), async (fleet) => ({
        ...setting,
        ...(await measureIdle(fleet, false)),
        stalls: await measureStalls(fleet),
      })),
    );
    return {
      table: [
        [...COLUMNS, "Idle stall, ms", "Replanning stall, ms"],
        ...rows.map((row) => tableRow("Leader", row, row.stalls)),
      ],
      figures: [
        ...rows.map(({ nodes, granularity, resident, goal }) =>
          megabytes(`${quantity(nodes)} nodes, \`${granularity}\`: resident memory`, resident, goal),
        ),
        {
          name: "5,000 nodes: longest stall of an idle agent",
          value: Math.max(...rows.map(({ stalls }) => stalls.idle)),
          unit: "ms",
          // One tick of a standby's probes.
          goal: 200,
          kind: "time",
        },
      ],
    };
  },
};

export const overhead: Benchmark = {
  name: "overhead",
  title: "Agent: idle cost compared with release 6704dade",
  method:
    "As for `rest`, and every kubelet updates its Node once in five minutes. That release runs in an identical lab and on the same Node.js, with 200 nodes also at the same time. Its nodes check in. With 5,000 paused nodes, CPU is measured over 150 s, which is one resync period there.",
  async run() {
    const release = execFileSync("scripts/last-release.sh", { encoding: "utf8" }).trim();
    const pairs = await each(COMPARISONS, async ({ goals, ...setting }) => ({
      goals,
      ...(await compare({ ...setting, granularity: "location" }, release)),
    }));
    const rows = pairs.flatMap(({ released, current }) => [
      tableRow(`Release 6704dade, ${released.role}`, released),
      tableRow(`Current ${current.role}, ${current.isPaused ? "check-ins paused" : "checking in"}`, current),
    ]);
    return { table: [COLUMNS, ...rows], figures: pairs.flatMap(ratios) };
  },
};

type Idle = Awaited<ReturnType<typeof measureIdle>>;
type Stalls = Awaited<ReturnType<typeof measureStalls>>;

function tableRow(name: string, idle: Idle, stalls?: Stalls): string[] {
  const values = [idle.nodes, idle.cpuPercent, idle.repliesPerSecond, idle.resident, idle.private, idle.peak];
  const pauses = stalls === undefined ? [] : [stalls.idle, stalls.replanning];
  return [name, idle.granularity, ...[...values, ...pauses].map((value) => quantity(value))];
}

type Comparison = Awaited<ReturnType<typeof compare>> & Pick<(typeof COMPARISONS)[number], "goals">;

function ratios({ released, current, goals }: Comparison): Figure[] {
  const ratio = (what: string, value: number, goal: number): Figure => ({
    name: `${quantity(current.nodes)} nodes, ${current.role}: ${what} relative to release 6704dade`,
    value,
    unit: "",
    goal,
    kind: "size",
  });
  return [
    ratio("idle CPU", current.cpuPercent / released.cpuPercent, goals.cpu),
    ratio("resident memory", current.resident / released.resident, goals.memory),
  ];
}

async function compare(setting: FleetSetting, release: string) {
  const [old, current] = [{ ...setting, isPaused: false, checkout: release }, setting];
  const measure = (own: FleetSetting) => using(Fleet.build(own), measureIdle);
  // Two large fleets would starve each other. An agent that falls behind takes nodes for stale, and works even more.
  if (setting.nodes > 1_000) return { released: await measure(old), current: await measure(current) };
  return using(Fleet.build(old), (oldFleet) =>
    using(Fleet.build(current), async (fleet) => {
      const [released, current] = await Promise.all([measureIdle(oldFleet), measureIdle(fleet)]);
      const isReady = (await fleet.metrics()).includes("kilomesh_failover_standby_ready 1");
      if (setting.role === "standby" && !isReady) throw new Error("the standby's probes are not answered");
      return { released, current };
    }),
  );
}

async function measureIdle(fleet: Fleet, hasKubelets = true) {
  await fleet.start();
  if (!fleet.setting.isPaused) {
    await fleet.checkInAll();
    await fleet.checkIns(PERIOD);
  }
  if (hasKubelets) await fleet.startKubelets();
  await sleep(WARM_UP_MS);
  const stretch = fleet.setting.isPaused ? fleet.setting.nodes / NODES_PER_RESYNC_PERIOD : 1;
  const seconds = Math.max(2, stretch) * PERIOD;
  const [before, cpu] = [await echoCounts(fleet.host), fleet.cpu];
  await sleep(seconds * 1000);
  const cpuPercent = ((fleet.cpu - cpu) / seconds) * 100;
  const after = await echoCounts(fleet.host);
  const [sent, answered] = [after.sent - before.sent, after.answered - before.answered];
  if (answered < 0.9 * sent) throw new Error(`only ${answered} of ${sent} probes were answered`);
  const samples = await repeat(15, async (second) => {
    if (second % 5 === 0) await fleet.moveLeader(second);
    await sleep(1_000);
    return fleet.memory.resident;
  });
  const repliesPerSecond = answered / seconds;
  return { ...fleet.setting, ...fleet.memory, resident: median(samples), cpuPercent, repliesPerSecond };
}

async function measureStalls(fleet: Fleet) {
  const idle = await longestStall(fleet, PERIOD + 1);
  await fleet.annotate(fleet.setting.nodes - 1, "kilo.squat.ai/allowed-location-ips", "192.168.0.0/24");
  return { idle, replanning: await longestStall(fleet, 5) };
}

async function longestStall(fleet: Fleet, seconds: number): Promise<number> {
  const prober = await fleet.host.prober();
  let longest = 0;
  for (const end = performance.now() + seconds * 1000; performance.now() < end; await sleep(10)) {
    const begin = performance.now();
    await prober.http("http://127.0.0.1:1107/health", 30_000);
    longest = Math.max(longest, performance.now() - begin);
  }
  return longest;
}
