/** Planner input with many clusters of many nodes, for benchmarks and scale tests. */
import type { Granularity, NodeObject } from "../../mesh/index.ts";
import type { ClusterId, ClusterView, PlanInput } from "./model.ts";
import { entry, idOf, key, mesh, node, view } from "./plan.test-kit.ts";

export interface FleetSize {
  /** At most 100. */
  readonly clusters: number;
  /** Per cluster; at most 250. */
  readonly nodes: number;
  /** Locations per cluster. */
  readonly locations: number;
  readonly granularity: Granularity;
}

/** One mesh whose clusters declare their pod, tunnel and service networks, but not their host networks. */
export function fleet(size: FleetSize): PlanInput {
  const names = Array.from({ length: size.clusters }, (_, i) => `c${i}`);
  const entries = names.map((name, i) => {
    return entry(name, [`10.${i}.0.0/16`, `100.${64 + (i >> 1)}.${(i & 1) * 128}.0/24`, `172.16.${i}.0/24`]);
  });
  return {
    meshes: [mesh({ clusters: entries })],
    clusters: new Map(names.map((name, i) => [idOf(name), view({ nodes: nodesOf(i, size) })])),
    holderOf: () => undefined,
  };
}

/** The same input with one node replaced. */
export function withNode(input: PlanInput, cluster: ClusterId, changed: NodeObject): PlanInput {
  const before = input.clusters.get(cluster);
  if (before === undefined) throw new RangeError(`no such cluster (${cluster})`);
  const nodes = before.nodes.map((each) => (each.metadata.name === changed.metadata.name ? changed : each));
  const after: ClusterView = { ...before, nodes };
  return { ...input, clusters: new Map(input.clusters).set(cluster, after) };
}

/** @param port The port in the node's `force-endpoint` annotation. */
export function fleetNode(cluster: number, number: number, size: FleetSize, port = 51820): NodeObject {
  const isLeader = size.granularity !== "location" || number < size.locations;
  const external = `203.${cluster}.0.${number + 1}`;
  return node({
    name: `c${cluster}-node-${String(number).padStart(3, "0")}`,
    key: key(cluster * 1000 + number),
    pods: [`10.${cluster}.${number}.0/24`],
    wireguardIP: isLeader ? `100.${64 + (cluster >> 1)}.${(cluster & 1) * 128}.${number + 1}/24` : "",
    internal: [`192.168.${cluster}.${number + 1}`],
    external: [external],
    location: `location-${number % size.locations}`,
    granularity: size.granularity,
    annotations: { "force-endpoint": `${external}:${port}` },
  });
}

function nodesOf(cluster: number, size: FleetSize): NodeObject[] {
  return Array.from({ length: size.nodes }, (_, number) => fleetNode(cluster, number, size));
}
