/** Measures packet loss between the probe pods during a change. */
import assert from "node:assert/strict";
import type { StreamResult } from "../../../src/lab/index.ts";
import type { RealCluster } from "./cluster.ts";
import { type ProbePod, startProbes } from "./pods.ts";

export interface FlowResult extends StreamResult {
  readonly from: string;
  readonly to: string;
}

/**
 * A ring in which each node sends once and receives once. Two streams cross the NAT, and one stays inside
 * "north".
 */
const RING = [
  ["api", "north-1"],
  ["north-1", "north-2"],
  ["north-2", "home-1"],
  ["home-1", "api"],
] as const;

/** One pod on each node of `CLUSTER`. */
export class Traffic {
  readonly #cluster: RealCluster;
  #probes: readonly ProbePod[];

  private constructor(cluster: RealCluster, probes: readonly ProbePod[]) {
    this.#cluster = cluster;
    this.#probes = probes;
  }

  static async start(cluster: RealCluster): Promise<Traffic> {
    return new Traffic(cluster, await startProbes(cluster));
  }

  get probes(): readonly ProbePod[] {
    return this.#probes;
  }

  /** Looks the pods up again, because a reboot replaces their containers. */
  async refresh(): Promise<void> {
    this.#probes = await startProbes(this.#cluster);
  }

  on(node: string): ProbePod {
    const found = this.#probes.find((probe) => probe.node === node);
    if (found === undefined) throw new Error(`no pod on ${node}`);
    return found;
  }

  /** Runs the ring at 100 pings a second during the change, and returns the streams that lost pings. */
  async lostDuring(change: () => Promise<void>): Promise<readonly FlowResult[]> {
    const { lab } = this.#cluster;
    const streams = await Promise.all(
      RING.map(async ([from, to]) => ({
        from,
        to,
        stream: await lab.stream(this.on(from), this.on(to).address),
      })),
    );
    await change();
    const results = await Promise.all(
      streams.map(async ({ from, to, stream }) => ({ from, to, ...(await stream.stop()) })),
    );
    assert.ok(results.every(({ sent }) => sent > 100));
    return results.filter(({ lost }) => lost > 0);
  }
}

export function totalLost(flows: readonly FlowResult[]): number {
  return flows.reduce((sum, { lost }) => sum + lost, 0);
}
