/** How long one agent takes to follow a change of leader, in meshes of up to 5,000 nodes. */
import { setTimeout as sleep } from "node:timers/promises";
import { versionWithClaim, versionWithLevel } from "../../../src/mesh/fixtures.test-kit.ts";
import { type Benchmark, each, type Figure, median, quantity, repeat, using } from "../../harness.ts";
import { Fleet } from "../fleet.ts";
import { NODES_PER_LOCATION } from "../nodes.ts";

const SWITCHED = "switched to a new leader";
const ROLES = ["Remote gateway", "Former leader", "Follower", "New leader"];
const SIZES = [100, 5_000];
const VERSION = versionWithLevel("0.1.0");
const CHECK_IN_MS = 20_000;
const TIMEOUT_MS = 60_000;

export const leaderSwitch: Benchmark = {
  name: "switch",
  title: "Agent: change of leader",
  method:
    "The same setup. The agent logs the time from learning of a new leader until the kernel and the device have the change, without a prepared handover. Claims on Nodes make it follow a remote location's standby, hand its own location over, follow a third gateway, and lead again. Each figure is the median of three.",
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
  // Continuous check-ins would overlap the switches. A batch reaches the agent before the next claim does.
  let checkedInAt = 0;
  const keepAlive = async () => {
    if (Date.now() - checkedInAt < CHECK_IN_MS) return;
    checkedInAt = Date.now();
    await fleet.checkInAll();
  };
  const claim = async (node: number, epoch: number) => {
    await keepAlive();
    const location = `p${Math.floor(node / NODES_PER_LOCATION)}`;
    return timeSwitch(fleet, node, versionWithClaim(VERSION, epoch, location));
  };
  await keepAlive();
  await fleet.startWithoutSettling();
  const rounds = await repeat(3, async (round) => {
    // The measured agent may have claimed its location, with the next epoch.
    const epoch = 10 * (round + 1);
    return [
      await claim(NODES_PER_LOCATION + 1 + (round % 2), epoch),
      await claim(1, epoch),
      await claim(2, epoch + 2),
      await claim(0, epoch + 4),
    ];
  });
  return ROLES.map((_, role) => median(rounds.map((round) => round[role] ?? Number.NaN)));
}

/** Returns after the reconcile that follows the switch, which would otherwise overlap the next one. */
async function timeSwitch(fleet: Fleet, node: number, version: string): Promise<number> {
  const { length } = fleet.logged(SWITCHED);
  const { reconciles } = await fleet.counts();
  await fleet.checkIn(node, version);
  await until(
    () => fleet.logged(SWITCHED).length > length,
    () => `the agent did not follow "${version}" at once: ${JSON.stringify(fleet.logged('"msg"').slice(-6))}`,
  );
  // The agent remembers the claim. Left to the next check-in, its removal would cause a reconcile at any time.
  if (node !== 0) await fleet.checkIn(node, VERSION);
  await until(
    async () => (await fleet.counts()).reconciles > reconciles,
    () => "no reconcile followed the switch",
  );
  // Lets the poll of the device end.
  await sleep(500);
  return Number(fleet.logged(SWITCHED)[length]?.milliseconds);
}

async function until(isDone: () => boolean | Promise<boolean>, failure: () => string): Promise<void> {
  const deadline = Date.now() + TIMEOUT_MS;
  while (!(await isDone())) {
    if (Date.now() > deadline) throw new Error(failure());
    await sleep(100);
  }
}
