/** The harness of the fault table: runs real agents, injects a fault under traffic, and checks the loss. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Device, deviceOf, metricOf } from "../../../../bench/mesh/demo-mesh.ts";
import {
  connectPeers,
  Lab,
  type LabHost,
  type PathEnd,
  type Pod,
  type Scenario,
  waitUntilSettled,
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

/**
 * `n1` leads `n2`, `s1` is alone in its location, and `h1` is behind NAT. For each node except `n1`, there is
 * a path that avoids it.
 */
export const THREE_LOCATIONS: Scenario = {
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

/** Adds `h2`, which is in its own location but shares the public address of `h1`. */
export const TWO_AT_HOME: Scenario = {
  ...THREE_LOCATIONS,
  places: THREE_LOCATIONS.places?.map((place) =>
    place.name === "home" ? { ...place, hosts: [...place.hosts, SECOND_AT_HOME] } : place,
  ),
};

/** Adds two external peers. */
export const WITH_PEERS: Scenario = {
  ...THREE_LOCATIONS,
  hosts: [
    ...(THREE_LOCATIONS.hosts ?? []),
    { name: "laptop", public: "203.0.113.200", role: { kind: "peer", allowedIPs: ["10.5.0.1/32"] } },
    { name: "office", public: "203.0.113.201", role: { kind: "peer", allowedIPs: ["10.5.0.2/32"] } },
  ],
};

export const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";
export const NODES = "/api/v1/nodes";

/** Milliseconds. The awaited conditions take a few seconds on an idle machine. */
export const TIMEOUT_MS = 60_000;

/** Addresses in these prefixes must never be visible between locations. */
const MESH_PREFIXES = ["10.244.0.0/16", "10.4.0.0/16", "10.5.0.0/16"];

/** WireGuard packets are not leaks, even those sent to the unroutable address of a node behind NAT. */
const WIREGUARD = /\.51820: UDP, length/;

const KG_FLAGS = ["--wireguard=userspace", "--encapsulate=never", "--mesh-granularity=location"];

/** Each end is the name of an external peer, or of a node whose pod is used. */
export type Flow = readonly [from: string, to: string];

export interface Flows {
  /** Flows that cross the faulty component. */
  readonly through: readonly Flow[];
  /** Flows that must be unaffected. */
  readonly elsewhere: readonly Flow[];
  /** Pings per affected flow that the fault itself must drop, such as while a link is down. @default 0 */
  readonly unavoidable?: number | undefined;
}

export interface MeshOptions {
  /** @default THREE_PLACES */
  readonly scenario?: Scenario | undefined;
  /** Additional agent flags. */
  readonly flags?: readonly string[] | undefined;
  /** Nodes that the test starts itself. */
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

  /** Builds a mesh and waits until it has converged. Removes the lab on failure. */
  static async up({
    scenario = THREE_LOCATIONS,
    flags = [],
    later = [],
  }: MeshOptions = {}): Promise<FaultMesh> {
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

  /**
   * Stops the lab.
   * @param isExpected matches unencrypted packets that the threat model allows for the test's faults
   * @throws AssertionError if any other unencrypted packet was seen between locations
   */
  async down(isExpected = (_packet: string) => false): Promise<void> {
    const packets = (await this.#leaks()).filter((packet) => !isExpected(packet));
    await this.lab.stop();
    assert.deepEqual(packets.filter((packet) => !WIREGUARD.test(packet)).slice(0, 10), []);
  }

  /** Starts `kg` and a pod on a node. */
  async start(node: LabHost): Promise<void> {
    await node.startKg({ flags: this.#flags });
    await node.addPod(`pod-${node.name}`, TIMEOUT_MS);
  }

  host(name: string): LabHost {
    return this.lab.host(name);
  }

  pod(node: string): Pod {
    const [pod] = this.host(node).pods;
    assert.ok(pod !== undefined, `there is no pod on ${node}`);
    return pod;
  }

  /** Connects the scenario's external peers, which flows can then use as ends. */
  async connect(): Promise<void> {
    this.#peers = await connectPeers(this.lab, ["--mesh-granularity=location"]);
  }

  /** The pod of a node, or an external peer itself. */
  #end(name: string): Pick<Pod, "prober" | "address" | "mtu" | "target"> {
    const peer = this.#peers.find((end) => end.name === name);
    return peer === undefined ? this.pod(name) : { ...peer, target: this.host(name).target };
  }

  /** Checks all paths between pods, which sends a lot of traffic, so do not call this while measuring loss. */
  settle(): Promise<void> {
    return waitUntilSettled(this.lab.nodes.filter(({ pods }) => pods.length > 0));
  }

  /** Waits until each flow answers a few pings. */
  async waitForFlows(flows: readonly Flow[]): Promise<void> {
    await Promise.all(
      flows.map(([from, to]) =>
        eventually(`${from} reaches ${to}`, async () => {
          const { prober, mtu } = this.#end(from);
          return (await prober.pings(this.#end(to).address, mtu, 1_000)).ok;
        }),
      ),
    );
    await sleep(1_000);
  }

  /** Starts sending 100 pings a second. */
  stream([from, to]: Flow) {
    return this.lab.stream(this.#end(from), this.#end(to).address);
  }

  /**
   * Injects a fault under traffic, waits for the repair, and asserts that the loss is within the table's
   * limit.
   * @param inject resolves when the fault is over
   */
  async assertLoss(
    t: TestContext,
    fault: Fault,
    flows: Flows,
    inject: () => Promise<unknown>,
  ): Promise<void> {
    const through = await this.#start(flows.through);
    const elsewhere = await this.#start(flows.elsewhere);
    try {
      await sleep(500);
      await inject();
      await this.waitForFlows(flows.through);
    } finally {
      // An invalid measurement fails below; here it would replace the error of the fault itself.
      await Promise.allSettled([...through, ...elsewhere].map(async (running) => running.end()));
    }
    const allowed = TABLE[fault].through + (flows.unavoidable ?? 0);
    const failures: string[] = [];
    for (const running of [...through, ...elsewhere]) {
      const { lost, sent, longestGap } = await running.end();
      const limit = through.includes(running) ? allowed : 0;
      const result = `${running.name}: ${lost} of ${sent} lost, ${limit} allowed, longest outage ${longestGap} ms`;
      t.diagnostic(result);
      if (lost > limit || sent <= 50) failures.push(result);
    }
    assert.deepEqual(failures, [], fault);
  }

  async #start(flows: readonly Flow[]) {
    return Promise.all(
      flows.map(async (flow) => {
        const stream = await this.stream(flow);
        let result: ReturnType<typeof stream.stop> | undefined;
        const end = () => {
          result ??= stream.stop();
          return result;
        };
        return { name: flow.join(" to "), end };
      }),
    );
  }

  /** The WireGuard devices of all nodes. */
  async devices(): Promise<ReadonlyMap<string, Device>> {
    const entries = this.lab.nodes.map(async (node) => [node.name, await deviceOf(node)] as const);
    return new Map(await Promise.all(entries));
  }

  /** Sums all series of a metric over all nodes. */
  async metric(name: string, labels = ""): Promise<number> {
    const values = await Promise.all(this.lab.nodes.map((node) => metricOf(node, name, labels)));
    return values.reduce((sum, value) => sum + value, 0);
  }

  annotate(node: string, annotations: Readonly<Record<string, string | null>>): Promise<void> {
    const all = Object.entries(annotations).map(([name, text]) => [`kilo.squat.ai/${name}`, text] as const);
    return this.lab.controlPlane.patchNode(node, { metadata: { annotations: Object.fromEntries(all) } });
  }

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

/** Polls until the condition holds. @param timeout milliseconds @throws AssertionError on timeout */
export async function eventually(
  what: string,
  check: () => Promise<boolean>,
  timeout = TIMEOUT_MS,
): Promise<void> {
  const end = Date.now() + timeout;
  while (!(await check())) {
    assert.ok(Date.now() < end, `timed out after ${timeout} ms waiting until ${what}`);
    await sleep(100);
  }
}

/** Lists the WireGuard peers that were removed or re-created. Re-creating a peer resets its counters. */
export function resetPeers(
  before: ReadonlyMap<string, Device>,
  after: ReadonlyMap<string, Device>,
): string[] {
  return [...before].flatMap(([node, device]) =>
    [...device]
      .filter(([key, was]) => !((after.get(node)?.get(key)?.receivedBytes ?? -1) >= was.receivedBytes))
      .map(([key]) => `${node}: ${key}`),
  );
}
