/** Starts three lab clusters with real agents, and joins them with the real controller. */
import { join } from "node:path";
import {
  CLUSTER_RANGES,
  CLUSTERS,
  type ClusterEnds,
  type JoinedClusters,
  joinClusters,
  Lab,
  startClusterEnds,
} from "../../../src/lab/index.ts";

export const MEMBERS = Object.values(CLUSTER_RANGES);

/** The cluster that runs the controller. */
export const HUB = "one";

export interface JoinedLab {
  readonly lab: Lab;
  readonly sides: ClusterEnds[];
  readonly joined: JoinedClusters;
}

/**
 * Needs the built programs. Paths between the clusters come up shortly after it resolves.
 *
 * @param timeoutMs how long each cluster may take to bring up its internal paths
 *
 * @param api the kind of API server. Defaults to the one that the environment selects.
 */
export async function startJoined(timeoutMs: number, api?: "embedded"): Promise<JoinedLab> {
  const [program, kg] = [join(process.cwd(), "dist/lab.cjs"), join(process.cwd(), "bin/kg")];
  const lab = await Lab.start(CLUSTERS, { program, kg: [kg], ...(api && { api }) });
  try {
    const sides = await Promise.all(
      MEMBERS.map((ranges) =>
        startClusterEnds(lab.cluster(ranges.name), {
          ranges,
          kgFlags: ["--wireguard=userspace"],
          podTimeout: timeoutMs,
        }),
      ),
    );
    return { lab, sides, joined: await joinClusters(lab, { hub: HUB, members: MEMBERS }) };
  } catch (error) {
    await lab.stop();
    throw error;
  }
}
