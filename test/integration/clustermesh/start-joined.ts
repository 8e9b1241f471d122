/** The lab's three clusters, joined by one ClusterMesh: real agents, the real controller, real ways between them. */
import { join } from "node:path";
import {
  CLUSTER_RANGES,
  CLUSTERS,
  type JoinedClusters,
  joinClusters,
  Lab,
  type Side,
  startSide,
} from "../../../src/lab/index.ts";

export const MEMBERS = Object.values(CLUSTER_RANGES);

/** Where ClusterMesh, Secrets and the controller are. */
export const HUB = "one";

export interface JoinedLab {
  readonly lab: Lab;
  readonly sides: Side[];
  readonly joined: JoinedClusters;
}

/**
 * Starts everything; until clusters reach each other takes a moment more. The programs have to be built.
 * @param patience milliseconds that each cluster has for its own paths @param api of the clusters; undefined: what the environment says
 */
export async function startJoined(patience: number, api?: "embedded"): Promise<JoinedLab> {
  const [program, kg] = [join(process.cwd(), "dist/lab.cjs"), join(process.cwd(), "bin/kg")];
  const lab = await Lab.start(CLUSTERS, { program, kg: [kg], ...(api && { api }) });
  try {
    const start = { kgFlags: ["--wireguard=userspace"], patience };
    const sides = await Promise.all(
      MEMBERS.map((ranges) => startSide(lab.cluster(ranges.name), { ranges, ...start })),
    );
    return { lab, sides, joined: await joinClusters(lab, { hub: HUB, members: MEMBERS }) };
  } catch (error) {
    await lab.stop();
    throw error;
  }
}
