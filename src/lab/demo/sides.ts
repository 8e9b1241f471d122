/** Joined clusters as ends of paths: their pods, and one service of each. */
import type { Cluster } from "../cluster.ts";
import { LabError } from "../errors.ts";
import type { ClusterRanges } from "../mesh-of-clusters.ts";
import { allPairs, crossPairs, type Path, type PathEnd } from "../probes/paths.ts";
import { serveService } from "../service.ts";

export interface Side {
  /** Name of the cluster. */
  readonly name: string;
  /** One on each node, called after it. */
  readonly pods: readonly PathEnd[];
  /** The pod of the last node, by the cluster's service address. */
  readonly service: PathEnd;
}

export interface SideOptions {
  readonly ranges: ClusterRanges;
  /** Further flags of the agents. */
  readonly kgFlags: readonly string[];
  /** Milliseconds to wait for CNI configurations. */
  readonly patience: number;
  readonly signal?: AbortSignal | undefined;
}

/** Starts the agents of a cluster, a pod on each node, and the service. */
export async function startSide(cluster: Cluster, options: SideOptions): Promise<Side> {
  const { ranges, kgFlags, patience, signal } = options;
  const attached = cluster.nodes.map((node) => node.addPod(`pod-${node.name}`, patience, signal));
  const [pods] = await Promise.all([Promise.all(attached), cluster.startKg(kgFlags)]);
  const last = pods.at(-1);
  if (last === undefined) throw new LabError("scenario", `cannot serve in cluster ${ranges.name}: no nodes`);
  return {
    name: ranges.name,
    pods: pods.map(({ host, address, mtu, prober }) => ({ name: host, address, mtu, prober })),
    service: await serveService(cluster.nodes, { ...ranges, pod: last }),
  };
}

/** Every pod to every pod, and to the services of the other clusters. */
export function pathsAmong(sides: readonly Side[]): Path[] {
  const toServices = sides.flatMap((side) => {
    const others = sides.filter((other) => other !== side);
    return crossPairs(
      side.pods,
      others.map(({ service }) => service),
    );
  });
  return [...allPairs(sides.flatMap(({ pods }) => pods)), ...toServices];
}

/** Whether a path leads into this cluster or out of it. */
export function crossesBorder({ pods, service }: Side, { from, to }: Path): boolean {
  const isInside = (end: PathEnd): boolean => end === service || pods.includes(end);
  return isInside(from) !== isInside(to);
}
