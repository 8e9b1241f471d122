/** The pods and Services that are used to check connectivity between joined clusters. */
import type { Cluster } from "../control-plane/cluster.ts";
import type { ClusterRanges } from "../control-plane/objects.ts";
import { LabError } from "../errors.ts";
import { createService } from "../hosts/service.ts";
import { allPairs, crossPairs, type Path, type PathEnd } from "../probes/paths.ts";

export interface ClusterEnds {
  /** Name of the cluster. */
  readonly name: string;
  /** One on each node, named after the node. */
  readonly pods: readonly PathEnd[];
  /** The pod on the last node, addressed by its Service IP. */
  readonly service: PathEnd;
}

export interface ClusterEndsOptions {
  readonly ranges: ClusterRanges;
  /** Additional flags for the agents. */
  readonly kgFlags: readonly string[];
  /** Milliseconds to wait for CNI configurations. */
  readonly podTimeout: number;
  readonly signal?: AbortSignal | undefined;
}

/** Starts a cluster's agents, a pod on each node, and a Service. */
export async function startClusterEnds(cluster: Cluster, options: ClusterEndsOptions): Promise<ClusterEnds> {
  const { ranges, kgFlags, podTimeout, signal } = options;
  const attached = cluster.nodes.map((node) => node.addPod(`pod-${node.name}`, podTimeout, signal));
  const [pods] = await Promise.all([Promise.all(attached), cluster.startKg(kgFlags)]);
  const last = pods.at(-1);
  if (last === undefined)
    throw new LabError("scenario", `cannot create a Service in cluster ${ranges.name}: it has no nodes`);
  return {
    name: ranges.name,
    pods: pods.map(({ host, address, mtu, prober }) => ({ name: host, address, mtu, prober })),
    service: await createService(cluster.nodes, { ...ranges, pod: last }),
  };
}

/** The paths from every pod to every other pod, and to the Services of the other clusters. */
export function pathsAmong(clusters: readonly ClusterEnds[]): Path[] {
  const toServices = clusters.flatMap((cluster) => {
    const others = clusters.filter((other) => other !== cluster);
    return crossPairs(
      cluster.pods,
      others.map(({ service }) => service),
    );
  });
  return [...allPairs(clusters.flatMap(({ pods }) => pods)), ...toServices];
}

/** Whether exactly one end of the path is in this cluster. */
export function crossesClusterBoundary({ pods, service }: ClusterEnds, { from, to }: Path): boolean {
  const isInside = (end: PathEnd): boolean => end === service || pods.includes(end);
  return isInside(from) !== isInside(to);
}
