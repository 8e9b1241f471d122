/** Breaks gateways under traffic, and measures the outage of their locations. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Disruption, waitForStandby } from "../../../src/lab/index.ts";
import { FailoverMesh, GATEWAY_FAULTS, NO_FAILBACK } from "../../../test/e2e/mesh/failover/support.ts";
import {
  type Benchmark,
  count,
  each,
  type Figure,
  median,
  quantity,
  repeat,
  seconds,
  sum,
  using,
} from "../../harness.ts";

/** Lower it for a quick look. The lossy period shrinks with it. */
const RUNS = Number(process.env.FAILOVER_RUNS ?? 20);

const LOSSY_MS = RUNS * 30_000;

/** Three gateways and a follower, and a remote location whose second node routes as a follower. */
const SIZES = { a: 4, b: 2 };
const GATEWAYS = ["a1", "a2", "a3"];

type FaultName = keyof typeof GATEWAY_FAULTS;

const FAULTS = Object.keys(GATEWAY_FAULTS) as FaultName[];

const SETTINGS = [
  { name: "Public addresses", isBehindNat: false, isApiDown: false },
  { name: "Behind NAT", isBehindNat: true, isApiDown: false },
  { name: "API server down", isBehindNat: false, isApiDown: true },
] as const;

type Setting = (typeof SETTINGS)[number];

interface Series {
  readonly setting: Setting;
  readonly fault: FaultName;
  readonly runs: readonly Run[];
}

interface Run extends Disruption {
  /** How often the gateway changed between the previous repair and this fault. */
  readonly unprompted: number;
}

export const failover: Benchmark = {
  name: "failover",
  title: "Gateway failover",
  method:
    "A location with three gateways and a follower is connected to a location of two nodes. The active gateway is broken 20 times with each fault, and repaired after each. 100 pings a second and a TCP connection run in each direction between two followers' pods, and every node has kube-proxy's rule that drops invalid packets. The outage is the time between the last reply before the fault and the first one after it. The agents have the default timeout, and a long hold time, so that each run breaks the gateway that took over in the run before. One mesh for each column and a lossy one share the machine; the handovers, which cordon the active gateway, run last. In the lossy mesh, every node of the first location loses 5 % of its packets on the internet in each direction, and the others are delayed by 0 to 200 ms.",
  async run() {
    const meshes: FailoverMesh[] = [];
    const start = async (isBehindNat = false): Promise<FailoverMesh> => {
      const mesh = await FailoverMesh.start({
        sizes: SIZES,
        nat: isBehindNat ? ["a"] : [],
        flags: [NO_FAILBACK],
      });
      meshes.push(mesh);
      await mesh.dropInvalidPackets();
      return mesh;
    };
    try {
      const falseAlarms = using(start(), countFalseAlarms);
      // Awaited below. Until then, its failure must not end the process.
      falseAlarms.catch(() => undefined);
      // All meshes start before the first measurement, because starting agents take both cores.
      const started = await each(SETTINGS, async (setting) => ({
        setting,
        mesh: await start(setting.isBehindNat),
      }));
      const series = await Promise.all(
        started.map(({ mesh, setting }) => repeatFaults(mesh, setting).finally(() => mesh.stop())),
      );
      const handovers = await using(start(), repeatHandover);
      return report(series.flat(), handovers, await falseAlarms);
    } finally {
      await Promise.all(meshes.map((mesh) => mesh.stop()));
    }
  },
};

function repeatFaults(mesh: FailoverMesh, setting: Setting): Promise<Series[]> {
  // A node behind NAT has no uplink of its own.
  const faults = FAULTS.filter((fault) => !(setting.isBehindNat && fault === "cut uplink"));
  return each(faults, async (fault) => ({ setting, fault, runs: await repeatFault(mesh, setting, fault) }));
}

async function repeatFault(mesh: FailoverMesh, { isApiDown }: Setting, fault: FaultName): Promise<Run[]> {
  const stopApi = () => (isApiDown ? mesh.fault({ fault: "api-away" }) : undefined);
  // A machine that boots needs the API server to configure itself, so the server returns between those runs.
  const needsApi = fault === "dead machine";
  await mesh.settle();
  const resume = needsApi ? undefined : await stopApi();
  const runs = await repeat(RUNS, async () => {
    const { leader, remote, unprompted } = await readyGateways(mesh);
    const resumeForBoot = needsApi ? await stopApi() : undefined;
    const { heal, ...disruption } = await mesh.disrupt(GATEWAY_FAULTS[fault](leader, remote));
    await resumeForBoot?.();
    if (disruption.lost === 0) throw new Error(`the fault had no effect: ${fault}`);
    await heal();
    return { ...disruption, unprompted };
  });
  await resume?.();
  return runs;
}

/**
 * Waits only for the standbys, so that the gateway that was just repaired must take over at once. It then
 * waits for a random part of a probe interval, so that runs hit all its phases.
 */
async function readyGateways(mesh: FailoverMesh) {
  const leaders = async () => {
    // A black hole between two leaders looks the same from both sides, so it may have replaced the other one.
    const remote = (await mesh.status("b1"))?.leader;
    const leader = await mesh.leader("a", remote);
    if (leader === undefined) throw new Error("the location has no leader");
    return { leader, remote };
  };
  for (let unprompted = 0; ; unprompted++) {
    const { leader } = await leaders();
    const standbys = GATEWAYS.filter((node) => node !== leader);
    const waits = await Promise.allSettled(standbys.map((node) => waitForStandby(mesh.lab.host(node))));
    const now = await leaders();
    if (now.leader !== leader) continue;
    for (const wait of waits) if (wait.status === "rejected") throw wait.reason;
    await sleep(Math.random() * 200);
    return { ...now, unprompted };
  }
}

function repeatHandover(mesh: FailoverMesh): Promise<Disruption[]> {
  return repeat(RUNS, async () => {
    await mesh.settle();
    const from = (await mesh.leader("a")) ?? "";
    const others = mesh.nodesOf("a").filter((node) => node !== from);
    let uncordon = async () => {};
    const disruption = await mesh.measure(async () => {
      uncordon = await mesh.fault({ fault: "cordon", host: from });
      await mesh.waitForLeader(others);
      await sleep(1000);
    });
    await uncordon();
    return disruption;
  });
}

async function countFalseAlarms(mesh: FailoverMesh): Promise<number> {
  await mesh.settle();
  for (const from of mesh.nodesOf("a")) {
    await mesh.fault({ fault: "loss", from, percent: 5 });
    await mesh.fault({ fault: "delay", from, milliseconds: 100, jitter: 100 });
  }
  await sleep(LOSSY_MS);
  return mesh.takeovers();
}

function report(series: readonly Series[], handovers: readonly Disruption[], falseAlarms: number) {
  const outages = (runs: readonly Disruption[]) => runs.map(({ outage }) => outage / 1000);
  const cell = (fault: FaultName, setting: Setting): string => {
    const found = series.find((each) => each.fault === fault && each.setting === setting);
    if (found === undefined) return "";
    const values = outages(found.runs);
    return `${quantity(median(values))} / ${quantity(Math.max(...values))}`;
  };
  const highest = (name: string, of: (values: number[]) => number, goal: number): Figure => {
    const [top] = series
      .map((each) => ({ ...each, value: of(outages(each.runs)) }))
      .sort((a, b) => b.value - a.value);
    return seconds(name, [top?.value ?? Number.NaN], goal, `${top?.fault}; ${top?.setting.name}`);
  };
  const all = [...series.flatMap(({ runs }) => runs), ...handovers];
  const broken = all.filter(({ connection }) => connection !== "ok");
  const milliseconds = (name: string, value: number): Figure => ({
    name,
    value,
    unit: "ms",
    goal: 100,
    kind: "time",
  });
  return {
    table: [
      ["Outage in s, median / worst", ...SETTINGS.map(({ name }) => name)],
      ...FAULTS.map((fault) => [fault, ...SETTINGS.map((setting) => cell(fault, setting))]),
    ],
    figures: [
      highest("Highest median outage of a fault", median, 1),
      highest("Worst outage", (values) => Math.max(...values), 3),
      count(
        `Runs, of ${all.length}, after which traffic did not return`,
        sum(all.map(({ recovered }) => Number(!recovered))),
      ),
      count(`Runs, of ${all.length}, that broke a TCP connection`, broken.length, 0, broken[0]?.connection),
      count(
        "Further takeovers between a repair and the next fault",
        sum(series.flatMap(({ runs }) => runs.map(({ unprompted }) => unprompted))),
      ),
      milliseconds("Planned handover: median outage", median(handovers.map(({ outage }) => outage))),
      milliseconds("Planned handover: worst outage", Math.max(...handovers.map(({ outage }) => outage))),
      count(`Failovers in ${LOSSY_MS / 60_000} minutes at 5 % loss and 100 ms jitter`, falseAlarms),
    ],
  };
}
