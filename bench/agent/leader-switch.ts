/** How long one agent takes to follow a change of leader, in meshes of up to 5,000 nodes. */
import { setTimeout as sleep } from "node:timers/promises";
import { versionWithClaim, versionWithLevel } from "../../src/mesh/index.ts";
import { type Benchmark, each, type Figure, median, quantity, repeat, using } from "../harness.ts";
import { Fleet } from "./fleet.ts";
import { NODES_PER_LOCATION } from "./nodes.ts";

const SWITCHED = "switched to a new leader";
const ROLES = ["Remote gateway", "Former leader", "Follower", "New leader"];
const SIZES = [100, 1_000, 5_000];

export const leaderSwitch: Benchmark = {
  name: "switch",
  title: "Agent: change of leader",
  method:
    "The same setup. The agent logs the time from learning of a new leader until the kernel and the device have the change, without a prepared handover. Claims on Nodes make it follow a remote location's standby, hand its own location over, and follow a third gateway. It leads again when an agent without failover appears. Each figure is the median of three.",
  async run() {
    const rows = await each(SIZES, (nodes) =>
      using(Fleet.build({ nodes, granularity: "location" }), measure),
    );
    const figure = (name: string, value: number): Figure => ({
      name: `5,000 nodes, change of leader: ${name}`,
      value,
      unit: "ms",
      goal: 200,
      kind: "time",
    });
    const [remote = Number.NaN, ...local] = rows.at(-1) ?? [];
    return {
      table: [
        ["Nodes", ...ROLES.map((role) => `${role}, ms`)],
        ...rows.map((row, index) => [SIZES[index] ?? 0, ...row].map((value) => quantity(value))),
      ],
      figures: [
        { ...figure("remote gateway", remote), goal: 30 },
        figure("slowest node of the location", Math.max(...local)),
      ],
    };
  },
};

/** Milliseconds, in the order of `ROLES`. */
async function measure(fleet: Fleet): Promise<number[]> {
  const version = versionWithLevel("0.1.0");
  const claim = (node: number, epoch: number) =>
    timeSwitch(fleet, node, versionWithClaim(version, epoch, `p${Math.floor(node / NODES_PER_LOCATION)}`));
  await fleet.startWithoutSettling();
  const rounds = await repeat(3, async (round) => {
    // Withdraws the claims of the previous round, and turns failover on again.
    await fleet.checkInAll();
    await fleet.untilIdle();
    // The measured agent may have claimed its location, with the next epoch.
    const epoch = 10 * (round + 1);
    return [
      await claim(NODES_PER_LOCATION + 1, epoch),
      await claim(1, epoch),
      await claim(2, epoch + 5),
      await timeSwitch(fleet, 3, versionWithLevel("0.1.0", 2)),
    ];
  });
  return ROLES.map((_, role) => median(rounds.map((round) => round[role] ?? Number.NaN)));
}

async function timeSwitch(fleet: Fleet, node: number, version: string): Promise<number> {
  const { length } = fleet.logged(SWITCHED);
  const { reconciles } = await fleet.counts();
  await fleet.checkIn(node, version);
  for (let tries = 0; (await fleet.counts()).reconciles === reconciles; tries++) {
    if (tries === 200) throw new Error("no reconcile followed the change of leader");
    await sleep(500);
  }
  // Lets the poll of the device end. Waiting until the agent is idle could let the other nodes go stale.
  await sleep(1_000);
  const line = fleet.logged(SWITCHED)[length];
  if (line === undefined) throw new Error(`the agent did not switch at once to follow "${version}"`);
  return Number(line.milliseconds);
}
