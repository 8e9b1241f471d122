/** What all agents of an idle cluster together cost a real API server. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Lab, type LabHost, type Scenario, waitUntilReady } from "../../src/lab/index.ts";
import { pollUntil } from "../../src/lab/wait.ts";
import { CheckIns } from "../agent/api-server.ts";
import { images, STATUS_SECONDS } from "../agent/nodes.ts";
import { type Benchmark, each, type Figure, quantity, sum, using } from "../harness.ts";
import { cpuOf } from "../process.ts";
import { heartbeat, SIMULATED_AGENTS, type SimulationSettings } from "./simulated-agents.ts";

const [LOCATIONS, NODES_PER_LOCATION] = [4, 25];
const REAL_AGENTS = LOCATIONS * NODES_PER_LOCATION;

/** Starting more at once would starve the API server on a small machine. */
const BATCH = 4;

/** Probes and standbys cost the API server nothing while the mesh is idle, but 100 agents share this machine's CPU. */
const QUIET = ["--encapsulate=never", "--probe-paths=false", "--failover=false"];

const SIMULATIONS = [
  { nodes: 300, checkIns: true },
  { nodes: 300, checkIns: false },
  { nodes: 1_000, checkIns: false },
];

const API_HOST = { name: "api", public: "203.0.113.2", role: { kind: "control-plane" } } as const;

const TIMEOUT_MS = 300_000;

export const apiLoad: Benchmark = {
  name: "api-load",
  title: "Load on the API server",
  method:
    "kube-apiserver serves Nodes with 50 images each. 100 real agents run in four locations, without probes and failover, first those of release 6704dade and then the current ones. They are measured for 60 s alone, and for 30 s beside the kubelets' status updates, one per node in five minutes. Simulated agents use the agent's client, each with its own connections, to watch the Nodes and to check in; they are measured for 30 s, and 1,000 that check in are more than this machine sustains. Bytes are counted on the server's link, with all headers. Its CPU includes an audit log of the real agents' requests, but not etcd. The kubelets' Leases, which no agent receives, are left out.",
  async run() {
    const { released, current } = await using(startLab(meshScenario()), measureRealAgents);
    const simulated = await using(
      startLab({ name: "api-load", places: [], hosts: [API_HOST, SIMULATOR] }),
      (lab) =>
        each(SIMULATIONS, async (setting) => ({ ...setting, ...(await measureSimulation(lab, setting)) })),
    );
    const row = (agents: string, nodes: number, kubelets: string, { bytes, cpu }: Load) => [
      agents,
      quantity(nodes),
      kubelets,
      ...[bytes / 1e6, bytes / nodes / 1e3, cpu * 100].map((value) => quantity(value)),
    ];
    const saving: Figure = {
      name: "100 nodes: traffic that idle agents cause, release 6704dade relative to paused check-ins",
      value: released.alone.bytes / current.alone.bytes,
      unit: "times",
      goal: 50,
      kind: "minimum",
    };
    return {
      table: [
        ["Agents", "Nodes", "Status updates", "Sent, MB/s", "To each node, kB/s", "Server CPU, % of a core"],
        row("Release 6704dade", REAL_AGENTS, "no", released.alone),
        row("Release 6704dade", REAL_AGENTS, "yes", released.withKubelets),
        row("Check-ins paused", REAL_AGENTS, "no", current.alone),
        row("Check-ins paused", REAL_AGENTS, "yes", current.withKubelets),
        ...simulated.flatMap(({ nodes, checkIns, alone, withKubelets }) => {
          const name = `Simulated, ${checkIns ? "checking in" : "paused"}`;
          return [...(alone ? [row(name, nodes, "no", alone)] : []), row(name, nodes, "yes", withKubelets)];
        }),
      ],
      figures: [saving],
    };
  },
};

const SIMULATOR = { name: "simulator", public: "203.0.113.3" };

function startLab(scenario: Scenario): Promise<Lab> {
  const root = process.cwd();
  return Lab.start(scenario, {
    program: join(root, "dist/lab.cjs"),
    kg: [join(root, "bin/kg")],
    api: "real",
  });
}

function meshScenario(): Scenario {
  const places = Array.from({ length: LOCATIONS }, (_, place) => ({
    name: `p${place}`,
    lan: `10.${place + 10}.0.0/24`,
    hosts: Array.from({ length: NODES_PER_LOCATION }, (_, member) => {
      const index = place * NODES_PER_LOCATION + member;
      const role = { kind: "node", podCIDR: `10.244.${index}.0/24` } as const;
      return {
        name: `n${index}`,
        private: `10.${place + 10}.0.${member + 11}`,
        public: `203.0.113.${index + 11}`,
        role,
      };
    }),
  }));
  return { name: "api-load", places, hosts: [API_HOST] };
}

async function measureRealAgents(lab: Lab) {
  const patchStatus = (index: number, patch: unknown) =>
    lab.controlPlane.api.expect(
      "PATCH",
      `/api/v1/nodes/n${index}/status`,
      patch,
      "application/merge-patch+json",
    );
  await each([...lab.nodes.keys()], (index) => patchStatus(index, { status: { images: images(index) } }));
  const measure = async (checkout: string, flags: readonly string[]) => {
    await Promise.all(lab.nodes.map((host) => host.stopKg()));
    await startAgents(lab, ["nice", "-n", "19", join(checkout, "bin/kg")], [...QUIET, ...flags]);
    await untilIdle();
    // A pause begins with the next check-in.
    await sleep(35_000);
    const alone = await loadOver(lab.host("api"), 60);
    const kubelets = new CheckIns(REAL_AGENTS, (index) => void patchStatus(index, heartbeat()));
    kubelets.every(STATUS_SECONDS);
    return { alone, withKubelets: await loadOver(lab.host("api"), 30).finally(() => kubelets.stop()) };
  };
  const release = execFileSync("scripts/last-release.sh", { encoding: "utf8" }).trim();
  return {
    released: await measure(release, []),
    current: await measure(process.cwd(), ["--check-ins=false"]),
  };
}

/** Every agent reconciles whenever another joins, so those that are ready are held until all are. */
async function startAgents(lab: Lab, command: readonly string[], flags: readonly string[]): Promise<void> {
  for (let first = 0; first < REAL_AGENTS; first += BATCH) {
    await Promise.all(
      lab.nodes.slice(first, first + BATCH).map(async (host) => {
        const kg = await host.startKg({ command, flags });
        await waitUntilReady(host);
        kg.signal("SIGSTOP");
      }),
    );
  }
  for (const host of lab.nodes) host.kg?.signal("SIGCONT");
}

/** Waits until the agents have caught up, and so leave the machine idle for a part of the time. */
async function untilIdle(): Promise<void> {
  const idleMs = () => sum(cpus().map(({ times }) => times.idle));
  const hasSpareTime = async () => {
    const before = idleMs();
    await sleep(10_000);
    return idleMs() - before > 2_000;
  };
  if (!(await pollUntil(hasSpareTime, { timeoutMs: TIMEOUT_MS, intervalMs: 1 })))
    throw new Error(`this machine cannot sustain ${REAL_AGENTS} agents`);
}

async function measureSimulation(lab: Lab, setting: Omit<SimulationSettings, "kubeconfig">) {
  const kubeconfig = lab.state.write("admin.kubeconfig", lab.controlPlane.kubeconfigOf("admin"));
  const file = lab.state.write("simulation.json", JSON.stringify({ ...setting, kubeconfig }));
  const command = [process.execPath, process.argv[1] ?? "", SIMULATED_AGENTS, file];
  const agents = await lab
    .host(SIMULATOR.name)
    .startDaemon(`agents-${setting.nodes}-${setting.checkIns}`, command);
  try {
    const isReady = async () => agents.tail(1).includes("events");
    if (!(await pollUntil(isReady, { timeoutMs: TIMEOUT_MS, intervalMs: 500 })))
      throw new Error(`the simulated agents did not start: ${agents.tail(5)}`);
    const alone = setting.checkIns ? undefined : await loadOver(lab.host("api"), 40);
    process.kill(agents.pid, "SIGUSR2");
    const withKubelets = await loadOver(lab.host("api"), 30);
    const { writes, events } = JSON.parse(agents.tail(1)) as { writes: number; events: number };
    if (writes === 0 || events < 0.9 * writes * setting.nodes)
      throw new Error(`${setting.nodes} agents received only ${events} events for ${writes} writes`);
    return { alone, withKubelets };
  } finally {
    await agents.stop();
  }
}

/** Per second: the bytes sent, and the seconds of CPU. */
interface Load {
  readonly bytes: number;
  readonly cpu: number;
}

async function loadOver(host: LabHost, seconds: number): Promise<Load> {
  const [pid] = host.processes("kube-apiserver");
  if (pid === undefined) throw new Error("kube-apiserver is not running");
  const sent = () => {
    const links = readFileSync(`/proc/${pid}/net/dev`, "utf8").split("\n");
    const link = links.find((line) => line.includes(":") && !line.trim().startsWith("lo:")) ?? "";
    return Number(link.trim().split(/\s+/)[9]);
  };
  const before = { bytes: sent(), cpu: cpuOf(pid) };
  await sleep(seconds * 1_000);
  return { bytes: (sent() - before.bytes) / seconds, cpu: (cpuOf(pid) - before.cpu) / seconds };
}
