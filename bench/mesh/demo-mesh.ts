/** The demo's mesh without its laptop: real agents, and pods attached by CNI. Tests use it too. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  allPairs,
  type Capture,
  type CheckedPath,
  checkTransfers,
  crossPairs,
  DEMO,
  DEMO_KG_FLAGS,
  describeFailures,
  findLeaks,
  Lab,
  type LabHost,
  type LabOptions,
  type MeshPlan,
  meshPrefixes,
  type Path,
  type PathEnd,
  type Pod,
  type SettleOptions,
  waitForAnswers,
  waitForPaths,
  waitUntilSettled,
} from "../../src/lab/index.ts";

type WireguardKind = "userspace" | "kernel";

export const BEHIND_NAT = "home-1";

const TIMEOUT_MS = 30_000;

/** Identifies the mesh's traffic in a capture. */
const PLAN: MeshPlan = { scenario: DEMO, kgFlags: DEMO_KG_FLAGS, nodeFlags: new Map(), faults: [] };

/** Seconds from the start of the last agent until all paths worked. */
export interface StartTimes {
  readonly public: number;
  readonly behindNat: number;
  /** Paths that never worked. */
  readonly failed: readonly CheckedPath[];
}

interface MeshOptions {
  readonly api?: LabOptions["api"];
  /** @default "userspace" */
  readonly wireguard?: WireguardKind | undefined;
}

export class DemoMesh {
  readonly lab: Lab;
  readonly #wireguard: WireguardKind;
  #capture: Capture | undefined;
  /** The number of packets captured before all paths worked. See `packetsInClear`. */
  #starting = 0;

  private constructor(lab: Lab, wireguard: WireguardKind) {
    this.lab = lab;
    this.#wireguard = wireguard;
  }

  /** Builds the hosts and the cluster. Does not start the agents. */
  static async build({ api, wireguard = "userspace" }: MeshOptions = {}): Promise<DemoMesh> {
    const program = join(process.cwd(), "dist/lab.cjs");
    const kg = [join(process.cwd(), "bin/kg")];
    return new DemoMesh(await Lab.start(DEMO, { program, kg, api, wireguard }), wireguard);
  }

  /** Starts all agents and waits for all paths. @param flags extra flags for a node */
  async start(flags: (node: LabHost) => readonly string[] = () => []): Promise<StartTimes> {
    const { lab } = this;
    const pods = lab.addPodOnEveryNode(TIMEOUT_MS);
    await this.#startProbers();
    const own = [`--wireguard=${this.#wireguard}`, ...DEMO_KG_FLAGS];
    const daemons = await Promise.all(
      lab.nodes.map((node) => node.startKg({ flags: [...own, ...flags(node)] })),
    );
    const startedAt = Math.max(...daemons.map((daemon) => daemon.startedAt));
    const paths = await this.#paths(await pods);
    const [near, far] = [paths.filter((path) => !isBehindNat(path)), paths.filter(isBehindNat)];
    const answered = [await whenAnswered(near), await whenAnswered(far)] as const;
    const results = [await verify(answered[0]), await verify(answered[1])];
    this.#starting = this.#capture?.packets().length ?? 0;
    const [publicAt = 0, behindNatAt = 0] = results.map(({ okAt }) => okAt - startedAt);
    return {
      public: publicAt / 1000,
      behindNat: behindNatAt / 1000,
      failed: results.flatMap(({ checked }) => checked).filter(({ result }) => !result.ok),
    };
  }

  /** @throws Error listing the paths that do not work */
  async waitForAllPaths(): Promise<void> {
    const checked = await waitForPaths(await this.#paths(this.lab.nodes.map((node) => this.pod(node.name))), {
      deadline: TIMEOUT_MS,
    });
    const failures = describeFailures(checked);
    if (failures !== "") throw new Error(`paths are not ok: ${failures.replaceAll("\n", "; ")}`);
  }

  /** Checks no paths, so it can run while loss is measured. */
  settle(options: SettleOptions = {}): Promise<void> {
    return waitUntilSettled(this.lab.nodes, { paths: [], ...options });
  }

  pod(node: string): Pod {
    const [pod] = this.lab.host(node).pods;
    if (pod === undefined) throw new Error(`there is no pod on ${node}`);
    return pod;
  }

  /** Pings 100 times a second from the pod of one node to that of another. */
  async stream(from: string, to: string) {
    return this.lab.stream(this.pod(from), this.pod(to).address);
  }

  /** Captures on all links between locations. `stop` returns the unencrypted packets. */
  async captureLeaks(): Promise<{ stop(): Promise<readonly string[]> }> {
    const capture = await this.lab.captureLeaks(meshPrefixes(PLAN));
    this.#capture = capture;
    return { stop: async () => findLeaks(await capture.stop(), PLAN, this.#starting) };
  }

  /** Sums a metric over all nodes, and over all series whose labels contain this text. */
  async metric(name: string, labels = ""): Promise<number> {
    const values = await Promise.all(this.lab.nodes.map((node) => metricOf(node, name, labels)));
    return values.reduce((sum, value) => sum + value, 0);
  }

  async devices(): Promise<ReadonlyMap<string, Device>> {
    const entries = this.lab.nodes.map(async (node) => [node.name, await deviceOf(node)] as const);
    return new Map(await Promise.all(entries));
  }

  stop(): Promise<void> {
    return this.lab.stop();
  }

  /** Starts the probers before the measurement, so that they do not compete with the agents for CPU. */
  async #startProbers(): Promise<void> {
    const { nodes } = this.lab;
    await Promise.all(nodes.map((node) => node.prober()));
    const end = Date.now() + TIMEOUT_MS;
    while (nodes.some(({ pods }) => pods.length === 0) && Date.now() < end) await sleep(10);
  }

  async #paths(pods: readonly PathEnd[]): Promise<Path[]> {
    const nodes = await Promise.all(this.lab.nodes.map((node) => this.lab.hostPathEnd(node)));
    return [...allPairs(pods), ...crossPairs(pods, nodes)];
  }
}

interface Answered {
  readonly pinged: readonly CheckedPath[];
  /** Unix milliseconds. */
  readonly at: number;
}

async function whenAnswered(paths: readonly Path[]): Promise<Answered> {
  return { pinged: await waitForAnswers(paths, { deadline: TIMEOUT_MS }), at: Date.now() };
}

/**
 * A path counts as working from its first ping reply, if all paths then carry 1 MB at the first attempt.
 * Otherwise the time of the last successful transfer counts.
 */
async function verify({ pinged, at }: Answered) {
  const first = await checkTransfers(pinged);
  if (first.every(({ result }) => result.ok)) return { checked: first, okAt: at };
  const checked = await waitForPaths(pinged, { deadline: TIMEOUT_MS });
  return { checked, okAt: Date.now() };
}

/** Peers by public key. */
export type Device = ReadonlyMap<string, DevicePeer>;

export interface DevicePeer {
  /** Endpoint, allowed IPs and keepalive, as `wg show dump` prints them. */
  readonly configuration: string;
  /** Unix seconds. */
  readonly latestHandshake: number;
  readonly receivedBytes: number;
}

/** Empty if the device does not exist. */
export async function deviceOf(node: LabHost): Promise<Device> {
  const { stdout } = await node.execute(["wg", "show", "kilo0", "dump"]);
  const [, ...lines] = stdout.trim().split("\n");
  return new Map(
    lines.map((line) => {
      const [key = "", , endpoint, allowedIPs, handshake, received, , keepalive] = line.split("\t");
      const configuration = [endpoint, allowedIPs, keepalive].join(" ");
      return [key, { configuration, latestHandshake: Number(handshake), receivedBytes: Number(received) }];
    }),
  );
}

export async function metricOf(node: LabHost, name: string, labels = ""): Promise<number> {
  const { status, body } = await (await node.prober()).http("http://127.0.0.1:1107/metrics");
  if (status !== 200) throw new Error(`cannot read the metrics of ${node.name}: ${status ?? body}`);
  const lines = body.split("\n").filter((line) => line.startsWith(name) && line.includes(labels));
  return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" ") + 1)), 0);
}

function isBehindNat({ from, to }: Path): boolean {
  return [from.name, to.name].some((name) => name.endsWith(BEHIND_NAT));
}

/** Counts peers that are gone or were recreated, which resets their byte counter. */
export function peersRemoved(
  before: ReadonlyMap<string, Device>,
  after: ReadonlyMap<string, Device>,
): number {
  return [...before].flatMap(([node, device]) =>
    [...device].filter(([key, was]) => (after.get(node)?.get(key)?.receivedBytes ?? -1) < was.receivedBytes),
  ).length;
}
