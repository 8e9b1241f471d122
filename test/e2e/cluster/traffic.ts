/** Pings between the pods of all nodes, while something happens to the mesh. */
import assert from "node:assert/strict";
import type { StreamResult } from "../../../src/lab/index.ts";
import type { RealCluster } from "./cluster.ts";
import { type ProbePod, startProbes } from "./pods.ts";

/** What became of one stream. */
export interface Way extends StreamResult {
  readonly from: string;
  readonly to: string;
}

/** Each node once as the sender and once as the target; two of the ways lead home, and one stays in the north. */
const AROUND = [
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

  /** Finds the pods anew: after a reboot their containers are others. */
  async renew(): Promise<void> {
    this.#probes = await startProbes(this.#cluster);
  }

  on(node: string): ProbePod {
    const found = this.#probes.find((probe) => probe.node === node);
    if (found === undefined) throw new Error(`no pod on ${node}`);
    return found;
  }

  /** Streams around all pods while something happens, 100 pings a second each; tells of those that lost any. */
  async lostDuring(happening: () => Promise<void>): Promise<readonly Way[]> {
    const { lab } = this.#cluster;
    const streams = await Promise.all(
      AROUND.map(async ([from, to]) => ({
        from,
        to,
        stream: await lab.stream(this.on(from), this.on(to).address),
      })),
    );
    await happening();
    const results = await Promise.all(
      streams.map(async ({ from, to, stream }) => ({ from, to, ...(await stream.stop()) })),
    );
    assert.ok(results.every(({ sent }) => sent > 100));
    return results.filter(({ lost }) => lost > 0);
  }
}

/** Pings that all of them lost together. */
export function sumOf(ways: readonly Way[]): number {
  return ways.reduce((sum, { lost }) => sum + lost, 0);
}
