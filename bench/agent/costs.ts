/** What one agent costs in meshes of up to 5,000 nodes. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Granularity } from "../../src/mesh/index.ts";
import {
  type Benchmark,
  count,
  each,
  type Figure,
  median,
  quantity,
  repeat,
  seconds,
  using,
} from "../harness.ts";
import { memoryOf, preciseCpuOf } from "../process.ts";
import { Fleet } from "./fleet.ts";

const GRANULARITIES = ["location", "full", "cross"] as const;

/** Seconds between two check-ins of a node. */
const PERIOD = 30;

export const reconcile: Benchmark = {
  name: "reconcile",
  title: "Agent: start and changes",
  method:
    "One agent, the leader of its location, watches Node objects of 12 kB each over TLS, five per location, of which three are gateways. The other nodes exist only as objects, and WireGuard is a stand-in whose peers all complete their handshakes. A cold start runs from process start until the agent is idle. In an endpoint change, another leader announces a new port. A no-op is an annotation that the planner ignores. Both are the median of five, begin 15 s after the start, and count all CPU time from the change until the agent is idle.",
  async run() {
    const settings = GRANULARITIES.flatMap((granularity) =>
      (granularity === "location" ? [10, 100, 200, 1_000, 5_000] : [200, 1_000, 5_000]).map((nodes) => ({
        nodes,
        granularity,
      })),
    );
    const rows = await each(settings, (setting) => using(Fleet.build(setting), measureReconcile));
    const row = (nodes: number, granularity: Granularity) => {
      const found = rows.find((each) => each.nodes === nodes && each.granularity === granularity);
      if (found === undefined) throw new Error(`${nodes} nodes were not measured`);
      return found;
    };
    const { first, applies, change, noOp } = row(200, "location");
    const growth = GRANULARITIES.map(
      (granularity): Figure => ({
        name: `Cold start CPU with 1,000 nodes relative to 200, \`${granularity}\``,
        value: row(1_000, granularity).first.cpu / row(200, granularity).first.cpu,
        unit: "times",
        // Five times the nodes, and some room for n log n.
        goal: 6,
        kind: "size",
      }),
    );
    return {
      table: [
        [
          "Granularity",
          "Nodes",
          "Cold start, CPU s",
          "Cold start, s",
          "Endpoint change, CPU ms",
          "No-op, CPU ms",
        ],
        ...rows.map((each) => [
          each.granularity,
          ...[each.nodes, each.first.cpu, each.first.seconds, each.change.cpuMs, each.noOp.cpuMs].map(
            (value) => quantity(value),
          ),
        ]),
      ],
      figures: [
        seconds("200 nodes, cold start: CPU", [first.cpu], 2),
        count("200 nodes, cold start: reconciles that change the host", applies, 1),
        {
          name: "200 nodes, endpoint change: CPU",
          value: change.cpuMs,
          unit: "ms",
          goal: 20,
          kind: "time",
        },
        {
          name: "Endpoint change: CPU with 5,000 nodes relative to 100",
          value: row(5_000, "location").change.cpuMs / row(100, "location").change.cpuMs,
          unit: "times",
          goal: 3,
          kind: "size",
        },
        count("200 nodes, endpoint change: kernel calls", change.kernelCalls, 1),
        count("200 nodes, no-op: kernel calls", noOp.kernelCalls),
        ...growth,
      ],
    };
  },
};

async function measureReconcile(fleet: Fleet) {
  const first = await fleet.start();
  const { applies } = await fleet.counts();
  // A new leader claims its location after 10 s, which belongs to its start and not to the change.
  await fleet.checkInAll();
  await sleep(15_000);
  const change = await measureEvent(fleet, (round) => fleet.moveLeader(round));
  const noOp = await measureEvent(fleet, (round) => fleet.annotate(1, "kilomesh.io/bench", String(round)));
  return { ...fleet.setting, first, applies, change, noOp };
}

async function measureEvent(fleet: Fleet, cause: (round: number) => Promise<void>) {
  const ROUNDS = 5;
  const before = await fleet.counts();
  let checkedInAt = Number.NEGATIVE_INFINITY;
  const cpu = await repeat(ROUNDS, async (round) => {
    // Nodes that became stale would cause reconciles of their own.
    if (performance.now() - checkedInAt > 20_000) {
      await fleet.checkInAll();
      checkedInAt = performance.now();
      await fleet.untilIdle();
    }
    return fleet.costOf(() => cause(round));
  });
  const after = await fleet.counts();
  return { cpuMs: median(cpu) * 1000, kernelCalls: (after.kernelCalls - before.kernelCalls) / ROUNDS };
}

export const start: Benchmark = {
  name: "start",
  title: "Agent: time until ready",
  method:
    "From process start until `/health` returns 200, among 10 nodes and with wireguard-go. A restart is the median of five.",
  run: () =>
    using(Fleet.build({ nodes: 10, granularity: "location", device: "wireguard-go" }), async (fleet) => {
      const first = await timeUntilReady(fleet);
      const restarts = await repeat(5, () => fleet.stopAgent().then(() => timeUntilReady(fleet)));
      return {
        figures: [],
        table: [
          ["First start on a host", "Restart"],
          [first, median(restarts)].map((ms) => quantity(ms, "ms")),
        ],
      };
    }),
};

async function timeUntilReady(fleet: Fleet): Promise<number> {
  const prober = await fleet.host.prober();
  const begin = performance.now();
  await fleet.launch();
  for (let tries = 0; tries < 1_000; tries++) {
    if ((await prober.http("http://127.0.0.1:1107/health")).status === 200) return performance.now() - begin;
    await sleep(5);
  }
  throw new Error("kg did not become ready");
}

export const userspace: Benchmark = {
  name: "userspace",
  title: "Agent: unreachable peers",
  method:
    "The worst case: granularity `full` with a real wireguard-go, and no peer responds. CPU is measured over 10 s, starting 15 s after the host is configured.",
  async run() {
    const rows = await each([1_000, 5_000], (nodes) =>
      using(Fleet.build({ nodes, granularity: "full", device: "wireguard-go" }), async (fleet) => {
        const configuredAfter = await fleet.startWithoutSettling();
        const [tunnel = 0] = fleet.host.processes("wireguard-go");
        await fleet.checkIns(PERIOD);
        await sleep(15_000);
        const [agentCpu, tunnelCpu] = [fleet.cpu, preciseCpuOf(tunnel)];
        await sleep(10_000);
        const percent = [fleet.cpu - agentCpu, preciseCpuOf(tunnel) - tunnelCpu].map((used) => used * 10);
        return [await fleet.peers(), configuredAfter, ...percent, memoryOf(tunnel).resident].map((value) =>
          quantity(value),
        );
      }),
    );
    return {
      figures: [],
      table: [
        [
          "Peers",
          "Configured after, s",
          "Agent, % of a core",
          "wireguard-go, % of a core",
          "wireguard-go, MB",
        ],
        ...rows,
      ],
    };
  },
};
