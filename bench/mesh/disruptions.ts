/** Disrupts the demo's mesh in one way after another. */
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, fingerprint, type LabHost, waitUntilReady } from "../../src/lab/index.ts";
import {
  type Benchmark,
  count,
  each,
  type Figure,
  median,
  megabytes,
  seconds,
  sum,
  using,
} from "../harness.ts";
import { cpuOf, memoryOf } from "../process.ts";
import { apiOutage } from "./api-outage.ts";
import { DemoMesh, metricOf, peersRemoved } from "./demo-mesh.ts";
import { changeObjects } from "./object-changes.ts";

/** Covers ten resyncs at a period of 3 s, and one at the default of 30 s. */
const IDLE_MS = 33_000;

/** This node's agent runs with default flags, so that its idle CPU is what users see. */
const DEFAULT_NODE = "south-2";

/** Longer than the 60 s after which a node is stale. */
const STOPPED_MS = 90_000;

export const disruptions: Benchmark = {
  name: "disruptions",
  title: "Mesh: disruptions",
  method:
    "Two copies of the demo's mesh are disrupted while streams of 100 pings a second cross them. Every link between locations is captured, from before the first agent starts. The idle period starts when the hosts stop changing, so its writes can include the first claim of each of the three leaders. The object changes are eight changes to Peers and Nodes.",
  async run() {
    // Both mostly wait, so they can share the machine.
    const [main, outage] = await Promise.all([
      using(DemoMesh.build(), disrupt),
      using(DemoMesh.build(), apiOutage),
    ]);
    const leaks = [...main.leaks, ...outage.leaks];
    return {
      figures: [
        ...main.figures,
        count("API server unreachable for 90 s: pings lost", outage.lost),
        count("API server unreachable for 90 s: peers removed", outage.peersRemoved),
        count("API server unreachable for 90 s: unhealthy agents", outage.notReady),
        count(
          "Unencrypted packets between locations during all of this, a deleted interface and a stale node",
          leaks.length,
          0,
          leaks[0],
        ),
      ],
    };
  },
};

async function disrupt(mesh: DemoMesh) {
  const capture = await mesh.captureLeaks();
  await mesh.start(({ name }) => (name === DEFAULT_NODE ? [] : ["--resync-period=3s"]));
  await mesh.settle({ claims: true });
  const idle = await lookAtRest(mesh);
  const disturbed = await changeObjects(mesh);
  const killed = await each(["north-1", "north-2"], (node) => killAgent(mesh, node));
  const tunnels = [
    await killTunnel(mesh, { node: "north-1", to: "south-1", elsewhere: ["south-2", "home-1"] }),
    await killTunnel(mesh, { node: "south-1", to: "home-1", elsewhere: ["north-2", "home-1"] }),
    await killTunnel(mesh, { node: "home-1", to: "north-1", elsewhere: ["north-2", "south-2"] }),
  ];
  await deleteLink(mesh, "south-1");
  const stopped = await stopAllAgents(mesh);
  const figures: Figure[] = [
    count("Idle for ten resyncs: reconciles that change a host", idle.applies),
    count("Idle for ten resyncs: API writes other than check-ins", idle.publishes),
    count("Idle: check-ins beyond one in 30 s", idle.extraCheckIns),
    megabytes("Idle agent: resident memory", median(idle.memory.map(({ resident }) => resident)), 60),
    megabytes("Idle agent: private memory", median(idle.memory.map((memory) => memory.private)), 60),
    { name: "Idle agent: CPU", value: idle.cpuPercent, unit: "% of a core", goal: 1, kind: "time" },
    count("One object changes: unrelated WireGuard peers disturbed", disturbed.length, 0, disturbed[0]),
    count("Agent killed and restarted: pings lost", sum(killed.map(({ lost }) => lost))),
    count(
      "Agent killed and restarted: changes to the host or Node",
      sum(killed.map(({ rewritten }) => rewritten)),
    ),
    seconds(
      "wireguard-go killed: outage of that node",
      tunnels.map((tunnel) => tunnel.seconds),
      7,
    ),
    count(
      "wireguard-go killed: pings lost between other nodes",
      sum(tunnels.map(({ lostElsewhere }) => lostElsewhere)),
    ),
    count("All agents stopped for 90 s: pings lost", stopped.lost),
    count("All agents stopped for 90 s: peers removed", stopped.peersRemoved),
  ];
  return { figures, leaks: await capture.stop() };
}

export async function lookAtRest(mesh: DemoMesh, rest = IDLE_MS) {
  const agent = pidOf(mesh.lab.host(DEFAULT_NODE));
  const read = async () => ({
    applies: await mesh.metric("kilomesh_applies_total"),
    publishes: await mesh.metric("kilomesh_api_writes_total", 'kind="publish"'),
    checkIns: await Promise.all(
      mesh.lab.nodes.map((node) => metricOf(node, "kilomesh_api_writes_total", 'kind="checkin"')),
    ),
    cpu: cpuOf(agent),
  });
  const before = await read();
  await sleep(rest);
  const after = await read();
  const allowed = Math.ceil(rest / 30_000);
  const extra = after.checkIns.map((count, index) => count - (before.checkIns[index] ?? 0) - allowed);
  return {
    applies: after.applies - before.applies,
    publishes: after.publishes - before.publishes,
    extraCheckIns: extra.reduce((sum, count) => sum + Math.max(0, count), 0),
    memory: mesh.lab.nodes.map((node) => memoryOf(pidOf(node))),
    cpuPercent: ((after.cpu - before.cpu) / rest) * 100_000,
  };
}

/** Kills a node's agent with SIGKILL and restarts it, while pings cross that node. */
export async function killAgent(mesh: DemoMesh, name: string) {
  const node = mesh.lab.host(name);
  const stream = await mesh.stream("north-2", "south-2");
  const before = { host: await fingerprint(node), annotations: await announced(mesh, name) };
  await sleep(1_000);
  await node.restartKg();
  await waitUntilReady(node);
  await sleep(5_000);
  const applies = await metricOf(node, "kilomesh_applies_total");
  const changed = [
    (await fingerprint(node)) !== before.host,
    (await announced(mesh, name)) !== before.annotations,
  ];
  const { lost } = await stream.stop();
  return { lost, rewritten: applies + changed.filter((differs) => differs).length };
}

interface TunnelKill {
  readonly node: string;
  readonly to: string;
  /** The ends of a path that does not cross the node. */
  readonly elsewhere: readonly [string, string];
}

/** Kills a node's wireguard-go, and measures the outage. */
async function killTunnel(mesh: DemoMesh, { node, to, elsewhere: [from, other] }: TunnelKill) {
  const through = await mesh.stream(node, to);
  const elsewhere = await mesh.stream(from, other);
  await sleep(500);
  if (mesh.lab.host(node).signalProcesses("wireguard-go", "SIGKILL") !== 1)
    throw new Error(`expected exactly one wireguard-go on ${node}`);
  await sleep(9_000);
  const { longestGap } = await through.stop();
  const { lost } = await elsewhere.stop();
  await mesh.waitForAllPaths();
  return { seconds: longestGap / 1000, lostElsewhere: lost };
}

/** Deletes a node's WireGuard interface, and waits until the agent has repaired it. */
export async function deleteLink(mesh: DemoMesh, node: string): Promise<void> {
  const stream = await mesh.stream(node, "north-1");
  await applyFault(mesh.lab, { fault: "delete-link", host: node });
  await mesh.waitForAllPaths();
  await stream.discard();
}

/** Stops all agents until every node is stale, and starts them again. */
async function stopAllAgents(mesh: DemoMesh) {
  const streams = [await mesh.stream("north-2", "south-2"), await mesh.stream("home-1", "north-1")];
  const before = await mesh.devices();
  await Promise.all(mesh.lab.nodes.map((node) => node.stopKg()));
  await sleep(STOPPED_MS);
  // One at a time, as in a rolling update. The first agents see only stale nodes.
  for (const node of mesh.lab.nodes) {
    await node.startKg();
    await waitUntilReady(node);
    await sleep(1_000);
  }
  await sleep(3_000);
  const results = await Promise.all(streams.map((stream) => stream.stop()));
  const after = await mesh.devices();
  return {
    lost: results.reduce((sum, { lost }) => sum + lost, 0),
    peersRemoved: peersRemoved(before, after),
  };
}

/** The node's annotations, without those of the check-in. */
async function announced(mesh: DemoMesh, name: string): Promise<string> {
  const { items } = await mesh.lab.controlPlane.objects();
  const node = items.find(({ kind, metadata }) => kind === "Node" && metadata.name === name);
  const annotations = Object.entries(node?.metadata.annotations ?? {});
  return annotations
    .filter(([key]) => !["kilo.squat.ai/last-seen", "kilomesh.io/agent"].includes(key))
    .map(([key, text]) => `${key}=${text}`)
    .sort()
    .join("\n");
}

function pidOf(node: LabHost): number {
  const { kg } = node;
  if (kg === undefined || !kg.running) throw new Error(`kg on ${node.name} is not running`);
  return kg.pid;
}
