/** Two joined clusters of one location each, so that their standbys have no witness but the other cluster. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  applyFault,
  CLUSTER_RANGES,
  type Disruption,
  type FaultSpec,
  type Heal,
  type JoinedClusters,
  joinClusters,
  Lab,
  measureDisruption,
  type Pod,
  type Scenario,
  scaledTimeout,
  startClusterEnds,
  waitForTraffic,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import { type PeerSummary, peersIn } from "../../../integration/clustermesh/lab-operations.ts";
import { eventually } from "../networks/support.ts";
import { NO_FAILBACK } from "./support.ts";

const MEMBERS = [CLUSTER_RANGES.one, { ...CLUSTER_RANGES.two, keepalive: undefined }];

const SCENARIO: Scenario = {
  name: "joined",
  clusters: MEMBERS.map(({ name, tunnels, services }) => ({
    name,
    kg: ["--encapsulate=never", `--subnet=${tunnels}`, `--service-cidr=${services}`, NO_FAILBACK],
  })),
  places: MEMBERS.map(({ name, pods }, index) => ({
    name: `${name}-site`,
    lan: `10.${index + 1}.0.0/24`,
    hosts: (index === 0 ? [1, 2, 3, 4] : [1, 2]).map((number) => ({
      name: `${name}-${number}`,
      cluster: name,
      public: `203.0.113.${index + 1}${number}`,
      role: { kind: "node", podCIDR: pods.replace("0.0/16", `${number}.0/24`) },
    })),
  })),
  hosts: MEMBERS.map(({ name }, index) => ({
    name: `api-${name}`,
    cluster: name,
    public: `198.51.100.${index + 1}`,
    role: { kind: "control-plane" },
  })),
};

export class JoinedPair {
  readonly lab: Lab;
  readonly joined: JoinedClusters;

  private constructor(lab: Lab, joined: JoinedClusters) {
    this.lab = lab;
    this.joined = joined;
  }

  /** Resolves when traffic crosses between the clusters. Cluster `one` is the hub. */
  static async start(): Promise<JoinedPair> {
    const lab = await Lab.start(SCENARIO, { program: resolve("dist/lab.cjs"), kg: [resolve("bin/kg")] });
    try {
      const options = { kgFlags: ["--wireguard=userspace"], podTimeout: scaledTimeout(40_000) };
      await Promise.all(
        MEMBERS.map((ranges) => startClusterEnds(lab.cluster(ranges.name), { ranges, ...options })),
      );
      const pair = new JoinedPair(lab, await joinClusters(lab, { hub: "one", members: MEMBERS }));
      assert.ok(await waitForTraffic(pair.#pods(), 40_000), "the clusters did not connect");
      return pair;
    } catch (error) {
      await lab.stop();
      throw error;
    }
  }

  peersIn(cluster: "one" | "two"): Promise<PeerSummary[]> {
    return peersIn(this.lab.cluster(cluster));
  }

  /** The node of `one` whose Peer in `two` carries the pods. */
  leader(): Promise<string> {
    return eventually(async () => {
      const peer = (await this.peersIn("two")).find(({ allowedIPs }) => allowedIPs.includes("10.11.4.0/24"));
      return peer?.name.split("--").at(-1) ?? assert.fail("no Peer carries the pods");
    });
  }

  waitForLeader(isExpected: (leader: string) => boolean): Promise<void> {
    return eventually(async () => assert.ok(isExpected(await this.leader()), "the leader is unchanged"));
  }

  /** Applies a fault to the leader of `one` under traffic, and measures until another node has taken over. */
  async disruptLeader(fault: (host: string) => FaultSpec): Promise<Disruption & { readonly heal: Heal }> {
    await waitUntilSettled(this.lab.nodes, { paths: [] });
    const leader = await this.leader();
    let heal: Heal = async () => undefined;
    const disruption = await this.measure(async () => {
      const spec = fault(leader);
      heal = await (spec.fault === "cordon" ? this.#cordon(leader) : applyFault(this.lab, spec));
      await this.waitForLeader((next) => next !== leader);
      await waitForTraffic(this.#pods(), 20_000);
      await sleep(1000);
    });
    return { ...disruption, heal };
  }

  /** Runs an action under pings and TCP connections between two followers' pods. */
  measure(action: () => Promise<unknown>): Promise<Disruption> {
    return measureDisruption(this.lab, this.#pods(), action);
  }

  stop(): Promise<void> {
    return this.lab.stop();
  }

  /** The lab's own fault needs a scenario with one cluster. */
  async #cordon(node: string): Promise<Heal> {
    const { controlPlane } = this.lab.cluster("one");
    await controlPlane.patchNode(node, { spec: { unschedulable: true } });
    return async () => void (await controlPlane.patchNode(node, { spec: { unschedulable: null } }));
  }

  #pods(): readonly [Pod, Pod] {
    const podOn = (node: string) => this.lab.host(node).pods[0] ?? assert.fail(`${node} has no pod`);
    return [podOn("one-4"), podOn("two-2")];
  }
}
