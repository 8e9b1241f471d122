/** A mesh for the fault table: real `kg` processes in two clouds and a home behind NAT, streams through it, and the judgement by the table. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Device, deviceOf, metricOf } from "../../../../bench/mesh/demo-mesh.ts";
import {
  allPairs,
  connectPeers,
  describeFailures,
  Lab,
  type LabHost,
  type PathEnd,
  type Pod,
  type Scenario,
  waitForPaths,
  waitUntilStill,
} from "../../../../src/lab/index.ts";
import { type Fault, TABLE } from "./table.ts";

const KEEPALIVE = { "kilo.squat.ai/persistent-keepalive": "10" };

const SECOND_AT_HOME = {
  name: "h2",
  role: {
    kind: "node",
    podCIDR: "10.244.6.0/24",
    annotations: KEEPALIVE,
    labels: { "topology.kubernetes.io/region": "garage" },
  },
} as const;

/** `n1` leads the place of `n2`; `s1` is alone; `h1` is behind NAT. So there are paths that do not lead through any one of them but n1. */
export const THREE_PLACES: Scenario = {
  name: "faults",
  places: [
    {
      name: "north",
      lan: "10.1.0.0/24",
      hosts: [
        { name: "n1", public: "203.0.113.11", role: { kind: "node", podCIDR: "10.244.1.0/24" } },
        { name: "n2", public: "203.0.113.12", role: { kind: "node", podCIDR: "10.244.2.0/24" } },
      ],
    },
    {
      name: "south",
      lan: "10.2.0.0/24",
      hosts: [{ name: "s1", public: "203.0.113.21", role: { kind: "node", podCIDR: "10.244.3.0/24" } }],
    },
    {
      name: "home",
      lan: "192.168.1.0/24",
      nat: { address: "198.51.100.7" },
      hosts: [{ name: "h1", role: { kind: "node", podCIDR: "10.244.5.0/24", annotations: KEEPALIVE } }],
    },
  ],
  hosts: [{ name: "api", public: "203.0.113.2", role: { kind: "control-plane" } }],
};

/** As THREE_PLACES, but a second node `h2`, of a location of its own, shares the public address of `h1`. */
export const TWO_AT_HOME: Scenario = {
  ...THREE_PLACES,
  places: THREE_PLACES.places?.map((place) =>
    place.name === "home" ? { ...place, hosts: [...place.hosts, SECOND_AT_HOME] } : place,
  ),
};

/** As THREE_PLACES, with two machines outside, of which only `office` is called by the mesh. */
export const WITH_PEERS: Scenario = {
  ...THREE_PLACES,
  hosts: [
    ...(THREE_PLACES.hosts ?? []),
    { name: "laptop", public: "203.0.113.200", role: { kind: "peer", allowedIPs: ["10.5.0.1/32"] } },
    { name: "office", public: "203.0.113.201", role: { kind: "peer", allowedIPs: ["10.5.0.2/32"] } },
  ],
};

export const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";
export const NODES = "/api/v1/nodes";

/** Milliseconds for what takes some seconds on a quiet machine. */
export const PATIENCE = 60_000;

/** What kg and its pods use here: nothing of it may be seen between places. */
const MESH_PREFIXES = ["10.244.0.0/16", "10.4.0.0/16", "10.5.0.0/16"];

/** WireGuard's own UDP is allowed, also when it calls a node behind NAT at an address that leads nowhere. */
const WIREGUARD = /\.51820: UDP, length/;

const KG_FLAGS = ["--wireguard=userspace", "--encapsulate=never", "--mesh-granularity=location"];

/** From and to: names of nodes, whose pods ping each other, or of external peers. */
export type Way = readonly [from: string, to: string];

export interface Ways {
  /** Ways through what is hit. */
  readonly through: readonly Way[];
  /** Ways that have nothing to do with it. */
  readonly elsewhere: readonly Way[];
  /** Pings of each stream `through` that the fault takes by what it is, e.g. those of the time for which a cable is out. @default 0 */
  readonly own?: number | undefined;
}

export interface MeshOptions {
  /** @default THREE_PLACES */
  readonly scenario?: Scenario | undefined;
  /** Further flags of every `kg`. */
  readonly flags?: readonly string[] | undefined;
  /** Nodes whose `kg` is started later, by the test. */
  readonly later?: readonly string[] | undefined;
}

export class FaultMesh {
  readonly lab: Lab;
  readonly #flags: readonly string[];
  #peers: readonly PathEnd[] = [];
  readonly #leaks: () => Promise<readonly string[]>;

  private constructor(lab: Lab, flags: readonly string[], leaks: () => Promise<readonly string[]>) {
    this.lab = lab;
    this.#flags = flags;
    this.#leaks = leaks;
  }

  /** Builds a mesh, waits until all its paths are ok and it is still. Nothing is left when it cannot. */
  static async up({ scenario = THREE_PLACES, flags = [], later = [] }: MeshOptions = {}): Promise<FaultMesh> {
    const program = join(process.cwd(), "dist/lab.cjs");
    assert.ok(existsSync(program), "there is no dist/lab.cjs: run `make build`");
    const lab = await Lab.start(scenario, { program, kg: [join(process.cwd(), "bin/kg")] });
    try {
      const capture = await lab.captureLeaks(MESH_PREFIXES);
      const mesh = new FaultMesh(lab, [...KG_FLAGS, ...flags], () => capture.stop());
      const nodes = lab.nodes.filter(({ name }) => !later.includes(name));
      await Promise.all(nodes.map((node) => mesh.start(node)));
      await mesh.settle();
      return mesh;
    } catch (error) {
      await lab.stop();
      throw error;
    }
  }

  /** Ends it. @throws AssertionError when anything was seen in clear between places since it was built */
  async down(): Promise<void> {
    const packets = await this.#leaks();
    await this.lab.stop();
    assert.deepEqual(packets.filter((packet) => !WIREGUARD.test(packet)).slice(0, 10), []);
  }

  /** Starts `kg` and a pod on a node. */
  async start(node: LabHost): Promise<void> {
    await node.startKg({ flags: this.#flags });
    await node.addPod(`pod-${node.name}`, PATIENCE);
  }

  host(name: string): LabHost {
    return this.lab.host(name);
  }

  pod(node: string): Pod {
    const [pod] = this.host(node).pods;
    assert.ok(pod !== undefined, `there is no pod on ${node}`);
    return pod;
  }

  /** Connects the external peers of the scenario; from then on they are ends of ways too. */
  async connect(): Promise<void> {
    this.#peers = await connectPeers(this.lab, ["--mesh-granularity=location"]);
  }

  /** The pod of a node, or an external peer itself. */
  #end(name: string): Pick<Pod, "prober" | "address" | "mtu" | "site"> {
    const peer = this.#peers.find((end) => end.name === name);
    return peer === undefined ? this.pod(name) : { ...peer, site: this.host(name).site };
  }

  /** Waits until all pods reach each other, with all that a path has to carry, and no host changes any more. Not while pings are counted: it is much traffic. */
  async settle(): Promise<void> {
    const pods = this.lab.nodes.flatMap((node) => node.pods);
    const failures = describeFailures(await waitForPaths(allPairs(pods), { deadline: PATIENCE }));
    assert.equal(failures, "");
    await waitUntilStill(this.lab.nodes, { timeout: PATIENCE });
  }

  /** Waits until the pods at both ends of ways reach each other, by a few pings. */
  async repaired(ways: readonly Way[]): Promise<void> {
    await Promise.all(
      ways.map(([from, to]) =>
        eventually(`${from} reaches ${to}`, async () => {
          const { prober, mtu } = this.#end(from);
          return (await prober.pings(this.#end(to).address, mtu, 1_000)).ok;
        }),
      ),
    );
    await sleep(1_000);
  }

  /** Pings 100 times a second from the pod of one node to that of another. */
  stream([from, to]: Way) {
    return this.lab.stream(this.#end(from), this.#end(to).address);
  }

  /**
   * Lets a fault happen while pings run, waits until it is repaired, and judges what it cost.
   * @param happen resolves when the fault is over
   */
  async judge(t: TestContext, fault: Fault, ways: Ways, happen: () => Promise<unknown>): Promise<void> {
    const through = await this.#start(ways.through);
    const elsewhere = await this.#start(ways.elsewhere);
    try {
      await sleep(500);
      await happen();
      await this.repaired(ways.through);
    } finally {
      // An invalid measurement fails below; here it would replace the error of the fault itself.
      await Promise.allSettled([...through, ...elsewhere].map(async (running) => running.end()));
    }
    const allowed = TABLE[fault].through + (ways.own ?? 0);
    const failures: string[] = [];
    for (const running of [...through, ...elsewhere]) {
      const { lost, sent, longestGap } = await running.end();
      const limit = through.includes(running) ? allowed : 0;
      const result = `${running.name}: ${lost} of ${sent} lost, ${limit} allowed, longest silence ${longestGap} ms`;
      t.diagnostic(result);
      if (lost > limit || sent <= 50) failures.push(result);
    }
    assert.deepEqual(failures, [], fault);
  }

  async #start(ways: readonly Way[]) {
    return Promise.all(
      ways.map(async (way) => {
        const stream = await this.stream(way);
        let result: ReturnType<typeof stream.stop> | undefined;
        const end = () => {
          result ??= stream.stop();
          return result;
        };
        return { name: way.join(" to "), end };
      }),
    );
  }

  /** The WireGuard devices of all nodes. */
  async devices(): Promise<ReadonlyMap<string, Device>> {
    const entries = this.lab.nodes.map(async (node) => [node.name, await deviceOf(node)] as const);
    return new Map(await Promise.all(entries));
  }

  /** Sum of all series of a metric over all nodes. */
  async metric(name: string, labels = ""): Promise<number> {
    const values = await Promise.all(this.lab.nodes.map((node) => metricOf(node, name, labels)));
    return values.reduce((sum, value) => sum + value, 0);
  }

  annotate(node: string, annotations: Readonly<Record<string, string | null>>): Promise<void> {
    const all = Object.entries(annotations).map(([name, text]) => [`kilo.squat.ai/${name}`, text] as const);
    return this.lab.controlPlane.patchNode(node, { metadata: { annotations: Object.fromEntries(all) } });
  }

  /** A Node or Peer as the API server has it. */
  async object(kind: "Node" | "Peer", name: string) {
    const { items } = await this.lab.controlPlane.objects();
    const found = items.find((item) => item.kind === kind && item.metadata.name === name);
    assert.ok(found !== undefined, `there is no ${kind} ${name}`);
    return found;
  }

  async annotation(node: string, name: string): Promise<string | undefined> {
    const { metadata } = await this.object("Node", node);
    return (metadata.annotations as Readonly<Record<string, string>> | undefined)?.[`kilo.squat.ai/${name}`];
  }
}

/** Waits for something to become true. @throws AssertionError when it does not within the time, milliseconds */
export async function eventually(
  what: string,
  check: () => Promise<boolean>,
  timeout = PATIENCE,
): Promise<void> {
  const end = Date.now() + timeout;
  while (!(await check())) {
    assert.ok(Date.now() < end, `${what}: not after ${timeout} ms`);
    await sleep(100);
  }
}

/** Until `kg` of a node says that it is ready. */
export async function untilReady(node: LabHost): Promise<void> {
  const prober = await node.prober();
  await eventually(
    `kg on ${node.name} is ready`,
    async () => (await prober.http("http://127.0.0.1:1107/health")).status === 200,
  );
}

/** Peers of a device that were touched: gone, or made anew, as counters do not run backwards. */
export function touchedPeers(
  before: ReadonlyMap<string, Device>,
  after: ReadonlyMap<string, Device>,
): string[] {
  return [...before].flatMap(([node, device]) =>
    [...device]
      .filter(([key, was]) => !((after.get(node)?.get(key)?.receivedBytes ?? -1) >= was.receivedBytes))
      .map(([key]) => `${node}: ${key}`),
  );
}
