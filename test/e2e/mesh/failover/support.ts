/** The standard mesh of the failover tests: location `a` with nodes a1 to a3, and `b` with b1 to b3. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { metricOf } from "../../../../bench/mesh/demo-mesh.ts";
import {
  applyFault,
  type Disruption,
  type FaultSpec,
  type Heal,
  type Lab,
  measureDisruption,
  observeLeader,
  type Pod,
  readFailoverStatus,
  type SettleOptions,
  scaledTimeout,
  waitForTraffic,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import { eventually, Network } from "../networks/support.ts";

/** Flags with which a failed gateway stays a standby for the rest of a test, or takes back over soon. */
export const NO_FAILBACK = "--failover-hold=1h";
export const QUICK_FAILBACK = "--failover-hold=3s";

/** The faults that a standby must repair, for a given gateway of `a` and the leader of `b`. */
export const GATEWAY_FAULTS = {
  "dead machine": (host) => ({ fault: "power-off", host }),
  "cut uplink": (host) => ({ fault: "cut", host, link: "internet" }),
  "cut LAN link": (host) => ({ fault: "cut", host, link: "lan" }),
  "dead LAN port with carrier": (host) => ({ fault: "isolate", host }),
  "hung wireguard-go": (host) => ({ fault: "pause", host, process: "wireguard-go" }),
  "firewall that drops forwarding": (host) => ({ fault: "drop-forwarding", host }),
  "forwarding sysctl turned off": (host) => ({ fault: "drop-forwarding", host, how: "sysctl" }),
  "outbound black hole": (host) => ({ fault: "drop", from: host, protocol: "udp", both: false }),
  "inbound black hole": (host, remote = "b1") => ({ fault: "drop", from: remote, to: host, both: false }),
} as const satisfies Record<string, (host: string, remote?: string) => FaultSpec>;

const ipv6Site = (name: string, site: number, size: number) => ({
  name,
  lan6: `fd00:${site}::/64`,
  hosts: Array.from({ length: size }, (_, i) => ({
    name: `${name}${i + 1}`,
    public6: `2001:db8::${site}:${i + 1}`,
  })),
});

/** Scenario fields for three nodes in `a` and one in `b`, without IPv4. */
export const IPV6_ONLY = { podFamilies: ["IPv6"], places: [ipv6Site("a", 1, 3), ipv6Site("b", 2, 1)] };

export interface MeshOptions {
  /** The number of nodes in each location. @default { a: 3, b: 3 } */
  readonly sizes?: Readonly<Record<string, number>>;
  /** Locations that are behind a port-restricted NAT. The nodes of the others have public addresses. */
  readonly nat?: readonly string[];
  /** Further flags of all agents. */
  readonly flags?: readonly string[];
  /** Further scenario fields of single nodes, by name. */
  readonly nodes?: Readonly<Record<string, object>>;
  /** Further top-level scenario fields. */
  readonly scenario?: object;
  /** Changes the hosts before any agent starts. */
  readonly prepare?: (network: Network) => Promise<unknown>;
}

function scenarioOf({ sizes = { a: 3, b: 3 }, nat = [], flags = [], nodes, scenario }: MeshOptions): string {
  const places = Object.entries(sizes).map(([name, size], index) => ({
    name,
    lan: `10.${index + 1}.0.0/24`,
    ...(nat.includes(name) && { nat: { address: `198.51.100.${index + 1}` } }),
    hosts: Array.from({ length: size }, (_, position) => ({
      name: `${name}${position + 1}`,
      ...(!nat.includes(name) && { public: `203.0.113.${index + 1}${position + 1}` }),
      ...nodes?.[`${name}${position + 1}`],
    })),
  }));
  const kg = ["--encapsulate=never", ...flags];
  return JSON.stringify({ name: "failover", ends: ["pods"], kg, places, ...scenario });
}

export class FailoverMesh {
  readonly network: Network;
  readonly lab: Lab;

  private constructor(network: Network) {
    this.network = network;
    this.lab = network.lab;
  }

  /** Resolves when the last pods of `a` and `b` reach each other. Every node has a pod. */
  static async start(options: MeshOptions = {}): Promise<FailoverMesh> {
    const mesh = new FailoverMesh(await Network.start(scenarioOf(options), options.prepare));
    try {
      const [one, two] = mesh.#lastPods();
      await mesh.network.assertReachable(`${one.name} -> ${two.name}`);
      return mesh;
    } catch (error) {
      await mesh.stop();
      throw error;
    }
  }

  nodesOf(location: string): string[] {
    return this.lab.nodes.filter(({ resolved }) => resolved.site?.name === location).map(({ name }) => name);
  }

  pod(node: string): Pod {
    return this.lab.host(node).pods[0] ?? assert.fail(`${node} has no pod`);
  }

  /**
   * The active gateway of a location, according to the WireGuard device of a remote gateway.
   * @param observer by default b1, or a1 for the other locations
   */
  async leader(location: string, observer = location === "a" ? "b1" : "a1"): Promise<string | undefined> {
    const { address } = this.pod(this.nodesOf(location).at(-1) ?? "");
    return observeLeader(this.lab.host(observer), address, await this.#keys());
  }

  /** Waits until one of these nodes leads their location, and returns it. */
  waitForLeader(candidates: readonly string[], timeout = 20_000): Promise<string> {
    const location = this.lab.host(candidates[0] ?? "").resolved.site?.name ?? "";
    return eventually(async () => {
      const leader = (await this.leader(location)) ?? "nobody";
      assert.ok(candidates.includes(leader), `${leader} leads ${location}, not ${candidates.join(" or ")}`);
      return leader;
    }, timeout);
  }

  /** Waits until the nodes with a running agent have settled. It checks no paths, so it can run under `measure`. */
  settle(options: SettleOptions = {}): Promise<void> {
    const running = this.lab.nodes.filter(({ kg }) => kg?.running);
    return waitUntilSettled(running, { paths: [], ...options });
  }

  status(node: string) {
    return readFailoverStatus(this.lab.host(node));
  }

  /** How often the running agents have taken over, planned or not. */
  async takeovers(): Promise<number> {
    const running = this.lab.nodes.filter(({ kg }) => kg?.running);
    const counts = await Promise.all(running.map((node) => metricOf(node, "kilomesh_failovers_total")));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  /** Gives every node kube-proxy's rule that drops invalid packets. */
  async dropInvalidPackets(): Promise<void> {
    await Promise.all(this.lab.nodes.map(({ name }) => this.fault({ fault: "drop-invalid", host: name })));
  }

  /** Injects a fault under traffic, and measures until the traffic is back. The fault stays until `heal`. */
  async disrupt(spec: FaultSpec): Promise<Disruption & { readonly heal: Heal }> {
    let heal: Heal = async () => undefined;
    const disruption = await this.measure(async () => {
      heal = await this.fault(spec);
      await waitForTraffic(this.#lastPods(), 20_000);
      // Also covers the reconcile that follows a switch.
      await sleep(1000);
    });
    return { ...disruption, heal };
  }

  fault(spec: FaultSpec): Promise<Heal> {
    return applyFault(this.lab, spec);
  }

  /** Runs an action under pings and TCP connections in both directions, by default between the last pods of `a` and `b`. */
  measure(action: () => Promise<unknown>, pods = this.#lastPods()): Promise<Disruption> {
    return measureDisruption(this.lab, pods, action);
  }

  stop(): Promise<void> {
    return this.network.stop();
  }

  #lastPods(): readonly [Pod, Pod] {
    return [this.pod(this.nodesOf("a").at(-1) ?? ""), this.pod(this.nodesOf("b").at(-1) ?? "")];
  }

  /** The public key of each node, by name. The lab reaches the API server also while the nodes do not. */
  async #keys(): Promise<Map<string, string>> {
    const { items } = (await this.lab.controlPlane.api.expect("GET", "/api/v1/nodes")) as {
      items: { metadata: { name: string; annotations?: Record<string, string> } }[];
    };
    return new Map(
      items.map(({ metadata }) => [metadata.name, metadata.annotations?.["kilo.squat.ai/key"] ?? ""]),
    );
  }
}

/** Asserts that traffic came back well before a missed check-in could have moved the gateway. */
export function assertRecovered({ outage, recovered, connection }: Disruption): void {
  assert.deepEqual({ recovered, connection }, { recovered: true, connection: "ok" });
  assert.ok(outage < Math.min(scaledTimeout(10_000), 25_000), `the outage lasted ${outage} ms`);
}

export function assertNoLoss({ lost, outage, losses, recovered, connection }: Disruption): void {
  assert.deepEqual(
    { lost, outage, losses, recovered, connection },
    { lost: 0, outage: 0, losses: [], recovered: true, connection: "ok" },
  );
}

/** Breaks the active gateway of `a`, and asserts that another one takes over. Returns the repair. */
export async function assertFailover(mesh: FailoverMesh, fault: (host: string) => FaultSpec): Promise<Heal> {
  await mesh.settle();
  return assertImmediateFailover(mesh, fault);
}

/** The same without waiting for the mesh to settle first. */
export async function assertImmediateFailover(
  mesh: FailoverMesh,
  fault: (host: string) => FaultSpec,
): Promise<Heal> {
  const leader = (await mesh.leader("a")) ?? assert.fail("nobody leads");
  const { heal, ...disruption } = await mesh.disrupt(fault(leader));
  try {
    assertRecovered(disruption);
    assert.notEqual(disruption.lost, 0, "the fault had no effect");
    assert.notEqual(await mesh.leader("a"), leader);
    assert.equal(await mesh.leader("b", await mesh.leader("a")), "b1", "the healthy location failed over");
  } catch (error) {
    await heal();
    throw error;
  }
  return heal;
}
