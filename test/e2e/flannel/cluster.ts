/** The lab of `flannelScenario`, with agents in add-on mode. The caller provides flannel. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { runIp } from "../../../src/lab/hosts/command.ts";
import {
  allPairs,
  connectPeers,
  crossPairs,
  Lab,
  type LabHost,
  type Path,
  type PathEnd,
  type Scenario,
  waitUntilClosed,
  waitUntilSettled,
} from "../../../src/lab/index.ts";
import { assertTraffic } from "../add-on/traffic.ts";
import { stopLab } from "../cluster/lab.ts";
import { OTHER_CLUSTER } from "./scenario.ts";

/** flannel's MTU on a network with 1500 bytes, and that of WireGuard. */
const POD_MTU = 1450;
const MESH_MTU = 1420;

export class FlannelCluster {
  readonly lab: Lab;
  /** The nodes that are checked. */
  nodes: readonly LabHost[];
  readonly #granularity: string;
  #peers: readonly PathEnd[] = [];

  private constructor(lab: Lab, granularity: string) {
    this.lab = lab;
    this.nodes = lab.nodes;
    this.#granularity = granularity;
  }

  /** Creates a pod on each node, but starts neither flannel nor the agents. */
  static async start(scenario: Scenario, granularity = "location"): Promise<FlannelCluster> {
    const lab = await Lab.start(scenario, { program: resolve("dist/lab.cjs"), kg: [resolve("bin/kg")] });
    const cluster = new FlannelCluster(lab, granularity);
    try {
      await cluster.connectLans();
      const nodes = lab.nodes.map((node) => addPod(node, podCIDRsOf(node), POD_MTU));
      await Promise.all([...nodes, addPod(lab.host("gateway"), [OTHER_CLUSTER], MESH_MTU)]);
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  /** Routes internal IPs over the internet, so that flannel works alone and a fallback to it would succeed. */
  connectLans(): Promise<void> {
    const routes = this.lab.nodes.map(({ name, address, resolved }) => {
      return `route replace ${address} via ${resolved.publicAddress} dev ${name} onlink`;
    });
    return runIp(this.lab.underlay.namespace("internet"), routes);
  }

  /** The flags of Kilo's manifests for flannel. */
  flagsOf(node: LabHost, hostIP = node.address): string[] {
    const addOn = ["--cni=false", "--compatibility=flannel", "--local=false"];
    return [...addOn, `--internal-cidr=${hostIP}/32`, `--mesh-granularity=${this.#granularity}`];
  }

  async startAgents(nodes = this.nodes, flags: readonly string[] = []): Promise<void> {
    await Promise.all(nodes.map((node) => node.startKg({ flags: [...this.flagsOf(node), ...flags] })));
  }

  /** Configures the Peers for the current leaders. */
  async connectPeers(): Promise<void> {
    const ends = await connectPeers(this.lab, [`--mesh-granularity=${this.#granularity}`]);
    this.#peers = [...ends.filter(({ name }) => name === "laptop"), this.pod("gateway")];
  }

  /** The pod on a host. */
  pod(host: string): PathEnd {
    const [pod] = this.lab.host(host).pods;
    if (pod === undefined) throw new Error(`${host} has no pod`);
    return { name: pod.name, address: pod.address, prober: pod.prober, mtu: MESH_MTU };
  }

  get pods(): PathEnd[] {
    return this.nodes.map(({ name }) => this.pod(name));
  }

  /** The laptop, and the pod in the other cluster. */
  get peers(): readonly PathEnd[] {
    return this.#peers;
  }

  /** Checks the paths among pods and Peers, and their source addresses. */
  assertPodPaths(): Promise<void> {
    const { pods, peers } = this;
    return assertTraffic([...allPairs(pods), ...crossPairs(peers, pods), ...crossPairs(pods, peers)]);
  }

  /** Checks that the pods on the first nodes do not reach those on the second. */
  async assertClosed(froms: readonly string[], tos: readonly string[]): Promise<void> {
    const pods = (names: readonly string[]) => names.map((name) => this.pod(name));
    const open = await waitUntilClosed(crossPairs(pods(froms), pods(tos)), { deadline: 10_000 });
    assert.equal(open.length, 0);
  }

  /** Checks all paths between pods, nodes and Peers, and the source address of those through the mesh. */
  async assertAllPaths(): Promise<void> {
    // A host sends to a remote internal IP by its default route until the mesh routes it, so pods go first.
    await this.assertPodPaths();
    await waitUntilSettled(this.nodes, { paths: [] });
    const hosts = await Promise.all(this.nodes.map((node) => this.lab.hostPathEnd(node)));
    const others = [...this.pods, ...this.peers];
    const paths = [...allPairs(hosts), ...crossPairs(hosts, others), ...crossPairs(others, hosts)];
    await assertTraffic(paths, (path) => (this.#staysLocal(path) ? undefined : path.from.address));
  }

  stop(): Promise<void> {
    return stopLab(this.lab);
  }

  /** flannel chooses the source address of these paths. */
  #staysLocal({ from, to }: Path): boolean {
    const neighbourhood = this.#granularity === "full" ? /(north|south)-\d/ : /north|south/;
    return neighbourhood.exec(from.name)?.[0] === neighbourhood.exec(to.name)?.[0];
  }
}

export function podCIDROf({ resolved: { spec } }: LabHost): string {
  return spec.role?.kind === "node" ? spec.role.podCIDR : "";
}

/** A node with a public IPv6 address is dual-stack. */
export function podCIDRsOf(node: LabHost): string[] {
  const podCIDR = podCIDROf(node);
  return node.resolved.spec.public6 ? [podCIDR, `fd00:244:${podCIDR.split(".")[2]}::/64`] : [podCIDR];
}

/** Calls the plugins to which flannel's CNI plugin delegates, with the settings that it would pass. */
async function addPod(host: LabHost, subnets: readonly string[], mtu: number): Promise<void> {
  const ipam = { type: "host-local", ranges: subnets.map((subnet) => [{ subnet }]) };
  const bridge = { type: "bridge", bridge: "cni0", isDefaultGateway: true, hairpinMode: true, mtu, ipam };
  const input = JSON.stringify({ cniVersion: "0.4.0", name: "cbr0", plugins: [bridge] });
  await host.run(["tee", "/etc/cni/net.d/10-flannel.conflist"], { input });
  await host.addPod(`pod-${host.name}`);
}
