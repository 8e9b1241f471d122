/** A plan that uses the cache must equal a plan from scratch, and must keep unchanged objects. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { CLUSTERS, inputs, meshes, nodes, plain, RUNS, views, withStatus } from "./arbitraries.test-kit.ts";
import { withNode } from "./fleet.test-kit.ts";
import type { ClusterId, ClusterView, MemberPlan, PlanInput } from "./model.ts";
import { A, A1, B, idOf, node, planInput } from "./plan.test-kit.ts";
import { type ClustersPlan, planClusters } from "./plan.ts";

/** Changes one part of the input. All other objects keep their identity, as in the controller. */
type Change = (input: PlanInput, last: ClustersPlan) => PlanInput;

/** Changes the view of one cluster, if it has one. */
function inCluster(id: ClusterId, change: (view: ClusterView) => Partial<ClusterView>): Change {
  return (input) => {
    const view = input.clusters.get(id);
    if (view === undefined) return input;
    return { ...input, clusters: new Map(input.clusters).set(id, { ...view, ...change(view) }) };
  };
}

const nodeChanges: fc.Arbitrary<Change> = fc.nat(CLUSTERS.length - 1).chain((cluster) => {
  const id = idOf(CLUSTERS[cluster] ?? "");
  return fc.oneof(
    nodes(cluster + 1).map((node) =>
      inCluster(id, (view) => {
        const at = view.nodes.findIndex(({ metadata }) => metadata.name === node.metadata.name);
        return { nodes: at < 0 ? [...view.nodes, node] : view.nodes.with(at, node) };
      }),
    ),
    fc.nat(2).map((at) => inCluster(id, (view) => ({ nodes: view.nodes.filter((_, i) => i !== at) }))),
  );
});

const otherChanges: fc.Arbitrary<Change> = fc.oneof(
  fc.tuple(fc.constantFrom(...CLUSTERS), views).map(([name, all]): Change => {
    const { nodes: _, ...rest } = all.get(idOf(name)) ?? {};
    return inCluster(idOf(name), () => rest);
  }),
  meshes.map(
    (all): Change =>
      (input) => ({ ...input, meshes: all }),
  ),
  fc.constant<Change>((input, last) => ({
    ...input,
    meshes: input.meshes.map((mesh) => withStatus(mesh, last)),
  })),
);

function memberAt({ meshes }: ClustersPlan, index: number): MemberPlan {
  return meshes.get("kilo/mesh")?.members[index] ?? assert.fail(`no member ${index}`);
}

describe("an incremental plan", () => {
  it("still rejects a target's address after the node that claims it has changed its endpoint", () => {
    const claiming = (external: string) =>
      node({ ...A1, internal: ["192.168.2.1"], annotations: { "force-endpoint": external } });
    const input = planInput({ a: { ...A, nodes: [claiming("203.0.113.1:1")] }, b: B });
    const after = withNode(input, idOf("a"), claiming("203.0.113.1:2"));
    const plan = planClusters(after, planClusters(input));
    assert.deepEqual(plain(plan), plain(planClusters(after)));
    assert.doesNotMatch(JSON.stringify(plain(plan)), /192\.168\.2\.1\/32"/);
  });

  it("equals a plan from scratch after any sequence of changes", () => {
    const changes = fc.array(fc.oneof({ weight: 3, arbitrary: nodeChanges }, otherChanges), {
      maxLength: 12,
    });
    fc.assert(
      fc.property(inputs, changes, (first, all) => {
        let input = first;
        let plan = planClusters(input);
        for (const change of all) {
          input = change(input, plan);
          plan = planClusters(input, plan);
          assert.deepEqual(plain(plan), plain(planClusters(input)));
        }
      }),
      RUNS,
    );
  });
  it("keeps every member plan when a node checks in, or when the status records the plan", () => {
    const input = planInput({ a: A, b: B });
    const first = planClusters(input);
    const checkedIn = withNode(input, idOf("a"), node({ ...A1, annotations: { "last-seen": "1700000000" } }));
    const second = planClusters(checkedIn, first);
    const recorded = { ...checkedIn, meshes: input.meshes.map((mesh) => withStatus(mesh, second)) };
    for (const plan of [second, planClusters(recorded, second)]) {
      for (const i of [0, 1]) assert.equal(memberAt(plan, i), memberAt(first, i));
    }
  });

  it("keeps the plans of the other pairs when one entry is edited", () => {
    const c = { networks: ["10.3.0.0/16"] };
    const input = planInput({ a: A, b: B, c });
    const first = planClusters(input);
    const { meshes } = planInput({ a: A, b: B, c: { networks: ["10.4.0.0/16"] } });
    const second = planClusters({ ...input, meshes }, first);
    assert.equal(memberAt(second, 0).targets.get("b"), memberAt(first, 0).targets.get("b"));
  });
});
