/** Random planner inputs, drawn from so few names, keys and addresses that conflicts are common. */
import fc from "fast-check";
import type { NodeObject } from "../../mesh/index.ts";
import type { ClusterMeshObject } from "../api/types.ts";
import type { ClusterId, ClusterView, PlanInput } from "./model.ts";
import { address, entry, idOf, key, mesh, node, view } from "./plan.test-kit.ts";
import type { ClustersPlan } from "./plan.ts";
import { meshIdOf } from "./spec/identity.ts";

/** Small enough for `make check`. Set FUZZ=1000 for a long run, as in test/property/fuzz. */
export const RUNS = { numRuns: 25 * Number(process.env.FUZZ ?? 1) };

export const CLUSTERS = ["a", "b", "c", "d"] as const;

/** A mix of addresses inside the clusters' networks, LAN addresses and public addresses. */
const ADDRESSES = [
  "10.1.255.1",
  "10.2.7.7",
  "192.168.1.1",
  "192.168.1.2",
  "192.168.2.1",
  "203.0.113.1",
  "203.0.113.2",
  "2001:db8::1",
];

/** Nodes of the cluster with this number, starting at 1. */
export const nodes = (cluster: number): fc.Arbitrary<NodeObject> =>
  fc
    .record({
      number: fc.nat(2),
      key: fc.nat(7),
      pods: fc.nat(3),
      tunnel: fc.option(fc.nat(3), { nil: undefined }),
      internal: fc.subarray(ADDRESSES, { maxLength: 2 }),
      external: fc.subarray(ADDRESSES, { maxLength: 2 }),
      location: fc.constantFrom("x", "y"),
      granularity: fc.constantFrom("location", "location", "full", undefined),
      endpoint: fc.option(fc.constantFrom(...ADDRESSES), { nil: undefined }),
      announced: fc.option(fc.constantFrom("203.0.113.1:1", "203.0.113.2:1", "[2001:db8::1]:1"), { nil: "" }),
      discoveredKey: fc.nat(7),
    })
    .map((drawn) => {
      const text = drawn.endpoint?.includes(":") ? `[${drawn.endpoint}]` : drawn.endpoint;
      return node({
        ...drawn,
        name: `n${drawn.number}`,
        key: key(drawn.key),
        pods: [`10.${cluster}.${drawn.pods}.0/24`],
        wireguardIP: drawn.tunnel === undefined ? "" : `10.${cluster}.255.${drawn.tunnel}/24`,
        annotations: {
          endpoint: drawn.announced,
          ...(text === undefined ? {} : { "clustermesh-endpoint": `${text}:51820` }),
          "discovered-endpoints": JSON.stringify({
            [key(drawn.discoveredKey)]: { IP: "203.0.113.2", Port: 1 },
          }),
        },
      });
    });

export const views: fc.Arbitrary<ReadonlyMap<ClusterId, ClusterView>> = fc
  .tuple(
    ...CLUSTERS.map((name, i) =>
      fc
        .record({
          // One time in ten, the kubeconfig points to the next cluster.
          nodes: fc.integer({ min: 0, max: 9 }).chain((drawn) => {
            const number = drawn > 0 ? i + 1 : ((i + 1) % CLUSTERS.length) + 1;
            return fc.uniqueArray(nodes(number), { selector: ({ metadata }) => metadata.name, maxLength: 3 });
          }),
          stale: fc.subarray(["n0", "n1", "n2"]).map((names) => new Set(names)),
          foreignKeys: fc
            .subarray([0, 1])
            .map((keys) => new Map(keys.map((each) => [key(each), `laptop-${each}`]))),
          apiServer: fc.subarray(ADDRESSES, { maxLength: 1 }).map((texts) => texts.map(address)),
          isListed: fc.integer({ min: 0, max: 9 }).map((drawn) => drawn > 0),
        })
        .map(({ isListed, ...options }) => [idOf(name), isListed ? view(options) : undefined] as const),
    ),
  )
  .map((all) => new Map(all.flatMap(([id, each]) => (each === undefined ? [] : [[id, each]]))));

export const meshes: fc.Arbitrary<ClusterMeshObject[]> = fc.uniqueArray(
  fc
    .record({
      name: fc.constantFrom("one", "two", "three"),
      createdAt: fc.constantFrom("2026-01-01T00:00:00Z", "2026-02-01T00:00:00Z"),
      members: fc.subarray([...CLUSTERS], { minLength: 2 }),
      lan: fc.option(fc.constantFrom("192.168.1.0/24", "192.168.2.0/24"), { nil: undefined }),
      anchor: fc.constantFrom(undefined, "n0", "n1"),
      strictNetworks: fc.boolean(),
    })
    .map(({ members, lan, anchor, ...options }) => {
      const clusters = members.map((name, i) => {
        const networks = [`10.${CLUSTERS.indexOf(name) + 1}.0.0/16`, `10.96.${CLUSTERS.indexOf(name)}.0/24`];
        return entry(name, i === 0 && lan !== undefined ? [...networks, lan] : networks);
      });
      const status = {
        clusters: members.map((name) => ({
          name,
          registeredPeers: 0,
          skippedNodes: 0,
          anchor,
          leaders: [{ location: "x", node: "n1" }],
        })),
      };
      return mesh({ ...options, clusters, status });
    }),
  { selector: ({ metadata }) => metadata.name, minLength: 1, maxLength: 3 },
);

/** An arbitrary but deterministic `holderOf`. */
const holders = fc
  .array(fc.record({ mesh: fc.constantFrom("kilo/one", "kilo/two"), source: fc.constantFrom(...CLUSTERS) }), {
    maxLength: 5,
  })
  .map(
    (all): PlanInput["holderOf"] =>
      (target, prefix) =>
        all[(target.length + prefix.length + prefix.charCodeAt(prefix.length - 4)) % 7],
  );

export const inputs: fc.Arbitrary<PlanInput> = fc.record({ meshes, clusters: views, holderOf: holders });

/** A plan without its cache, as plain JSON data. */
export function plain({ meshes: planned }: ClustersPlan): unknown {
  const replacer = (_: string, value: unknown) => {
    if (value instanceof Map) return [...value];
    return typeof value === "bigint" ? String(value) : value;
  };
  return JSON.parse(JSON.stringify([...planned], replacer));
}

/** The mesh after the controller has recorded the plan's anchors and leaders in the status. */
export function withStatus(object: ClusterMeshObject, plan: ClustersPlan): ClusterMeshObject {
  const members = plan.meshes.get(meshIdOf(object))?.members ?? [];
  if (members.length === 0) return object;
  const clusters = members.map(({ name, exported }) => {
    return {
      name,
      registeredPeers: 0,
      skippedNodes: 0,
      anchor: exported?.anchor,
      leaders: exported?.leaders,
    };
  });
  return { ...object, status: { clusters } };
}
