/** Runs a scenario file in this process, so that a test can act on its hosts between checks. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { dump } from "js-yaml";
import {
  type Capture,
  connectPeers,
  describeFailures,
  findLeaks,
  Lab,
  meshPrefixes,
  type Path,
  type PathEnd,
  scaledTimeout,
  waitForPaths,
} from "../../../../src/lab/index.ts";
import { inEachFamily, pathsBetween } from "../../../../src/lab/probes/paths.ts";
import { endsOf } from "../../../../src/lab/run/inspect/paths.ts";
import { applyObjects, startAgents } from "../../../../src/lab/run/setup.ts";
import { topologyFlagsOf } from "../../../../src/lab/run/topology-flags.ts";
import {
  checkConsistency,
  pathMatcher,
  planOf,
  type RunPlan,
  readScenarioFile,
} from "../../../../src/lab/scenario/file/index.ts";
import { familyOf } from "../../../../src/lab/scenario/scenario.ts";

type Prepare = (network: Network) => Promise<unknown>;

export class Network {
  readonly lab: Lab;
  readonly plan: RunPlan;
  #capture: Capture | undefined;
  #peers: readonly PathEnd[] = [];
  /** The number of packets that were captured before the mesh was up. */
  #starting: number | undefined;

  private constructor(lab: Lab, plan: RunPlan) {
    this.lab = lab;
    this.plan = plan;
  }

  /**
   * Builds the lab and starts its agents, pods and peers. The scenario's faults and expectations are not run.
   * A node with a `join` fault is absent until `applyFault(network.lab, { fault: "join", host })`.
   * @param prepare changes the hosts before any agent starts
   */
  static async start(yaml: string, prepare?: Prepare): Promise<Network> {
    const plan = planOf(readScenarioFile("scenario", yaml, checkConsistency));
    const lab = await Lab.start(plan.scenario, { program: resolve("dist/lab.cjs"), kg: [resolve("bin/kg")] });
    const network = new Network(lab, plan);
    try {
      await network.#startMesh(prepare);
      return network;
    } catch (error) {
      await lab.stop();
      throw error;
    }
  }

  async #startMesh(prepare: Prepare | undefined): Promise<void> {
    const { lab, plan } = this;
    const { signal } = new AbortController();
    await applyObjects(lab.controlPlane.api, plan.objects);
    await prepare?.(this);
    this.#capture = await lab.captureLeaks(meshPrefixes(plan));
    const wireguard = process.env.KILOMESH_DEVICES === "kernel" ? "kernel" : "userspace";
    await startAgents(lab, plan, { wireguard, signal });
    this.#peers = await connectPeers(lab, topologyFlagsOf(plan.kgFlags), signal);
  }

  /** Runs a shell script on a host and returns its output. @throws CommandError if a command fails */
  sh(host: string, script: string): Promise<string> {
    return this.lab.host(host).run(["sh", "-ec", script]);
  }

  /** The body of a page of a node's agent, such as `/metrics`. */
  async page(node: string, path: string): Promise<string> {
    return (await (await this.lab.host(node).prober()).http(`http://127.0.0.1:1107${path}`)).body;
  }

  /** Everything that a node's agent has logged. */
  log(node: string): string {
    return readFileSync(this.lab.host(node).kg?.log ?? assert.fail(`${node} has no agent`), "utf8");
  }

  /** The paths between the scenario's `ends` that match a pattern such as `pod-a1 -> *`, in each family. */
  async paths(pattern = "* -> *"): Promise<Path[]> {
    const matches = pathMatcher(pattern);
    const all = inEachFamily(pathsBetween(await endsOf(this.lab, this.plan.ends, this.#peers)));
    const paths = all.filter(({ from, to }) =>
      matches({ from: from.name, to: to.name, family: familyOf(to.address) }),
    );
    assert.notEqual(paths.length, 0, `no path matches ${pattern}`);
    return paths;
  }

  /** Waits for the matching paths. The first success marks the mesh as up. */
  async assertReachable(pattern?: string, deadline = this.plan.pathTimeout): Promise<void> {
    assert.equal(describeFailures(await waitForPaths(await this.paths(pattern), { deadline })), "");
    this.markUp();
  }

  /** From the first call on, unencrypted traffic between node addresses is a leak too, not only that of pods. */
  markUp(): void {
    this.#starting ??= this.#capture?.packets().length;
  }

  /** Ends the capture between sites, and returns the mesh traffic that was not encrypted. */
  async leaks(): Promise<string[]> {
    const packets = (await this.#capture?.stop()) ?? assert.fail("no capture");
    return findLeaks(packets, this.plan, this.#starting ?? packets.length);
  }

  stop(): Promise<void> {
    return this.lab.stop();
  }
}

/** Repeats a check until it stops throwing. After the timeout, in milliseconds, its last error is thrown. */
export async function eventually<T>(check: () => T | Promise<T>, timeout = 30_000): Promise<T> {
  const deadline = Date.now() + scaledTimeout(timeout);
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await sleep(250);
  }
}

const SHOW_HOST =
  "ip -br address; ip route show table all | grep -vE '^(local|broadcast|multicast|anycast|fe80)'; ip rule; wg show";

/** Saves each node's network configuration, annotations and agent log. */
export async function saveState(network: Network, file: string): Promise<void> {
  const { items } = await network.lab.controlPlane.objects();
  const nodes = network.lab.nodes.map(async (node) => {
    const { stdout } = await node.execute(["sh", "-c", SHOW_HOST]);
    const annotations = items.find(({ metadata }) => metadata.name === node.name)?.metadata.annotations;
    return `# ${node.name}\n${stdout}${dump(annotations, { lineWidth: -1 })}${network.log(node.name)}`;
  });
  writeFileSync(file, (await Promise.all(nodes)).join("\n"));
}
