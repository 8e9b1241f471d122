/** Runs `kg` beside Cilium, or beside a stand-in for it, and checks the paths between pods, nodes and the Peer. */
import assert from "node:assert/strict";
import { connectPeers, type Lab, type LabHost, type Path, type PathEnd } from "../../../../src/lab/index.ts";
import { pathsBetween } from "../../../../src/lab/probes/paths.ts";
import { pollUntil } from "../../../../src/lab/wait.ts";
import { assertTraffic } from "../../add-on/traffic.ts";

const ADD_ON = ["--compatibility=cilium", "--cni=false", "--local=false"];

/** What fits into VXLAN inside WireGuard. */
export const POD_MTU = 1370;

export class AddOnMesh {
  readonly #lab: Lab;
  readonly #pods: readonly PathEnd[];
  #granularity = "location";

  /** @param pods named `pod-NODE` */
  constructor(lab: Lab, pods: readonly PathEnd[]) {
    this.#lab = lab;
    this.#pods = pods;
  }

  /** Starts or restarts the agents. */
  async startKg(
    nodes: readonly LabHost[],
    flags: readonly string[],
    granularity = "location",
  ): Promise<void> {
    this.#granularity = granularity;
    await Promise.all(nodes.map((node) => node.stopKg()));
    const all = [...ADD_ON, `--mesh-granularity=${granularity}`, ...flags];
    await Promise.all(nodes.map((node) => node.startKg({ flags: all })));
  }

  /** Configures the Peer for the current leaders, and returns the paths between it, the pods and `hosts`. */
  async paths(hosts = this.#lab.nodes): Promise<Path[]> {
    const peers = await connectPeers(this.#lab, [`--mesh-granularity=${this.#granularity}`]);
    const nodes = await Promise.all(hosts.map((node) => this.#lab.hostPathEnd(node, node.address, POD_MTU)));
    return pathsBetween({ pods: this.#pods, nodes, peers });
  }

  /** Inside a location, Cilium decides the source address of connections between nodes and pods. */
  assertTraffic(paths: readonly Path[]): Promise<void> {
    return assertTraffic(paths, (path) => {
      const isBetweenPods = this.#pods.includes(path.from) && this.#pods.includes(path.to);
      return isBetweenPods || this.isRemote(path) ? path.from.address : undefined;
    });
  }

  /** Whether the path goes through WireGuard. */
  isRemote({ from, to }: Path): boolean {
    const ignored = this.#granularity === "full" ? /^pod-/ : /^pod-|-\d$/g;
    return from.name.replace(ignored, "") !== to.name.replace(ignored, "");
  }
}

/** Waits until the agent's `/readyz` or `/status` matches. */
export async function waitForAgent(
  node: LabHost,
  page: "readyz" | "status" | "metrics",
  pattern: RegExp,
): Promise<void> {
  const read = async () => (await (await node.prober()).http(`http://127.0.0.1:1107/${page}`)).body;
  await pollUntil(async () => pattern.test(await read()), { timeoutMs: 120_000, intervalMs: 500 });
  assert.match(await read(), pattern);
}
