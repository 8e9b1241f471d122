/** The status records the planner's decisions, and the next plan reads them back. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClusterMeshObject } from "../api/types.ts";
import { meshIdOf, type PlanInput, planClusters } from "../plan/index.ts";
import { entry, key, mesh, node, view } from "../plan/plan.test-kit.ts";
import { meshStatus } from "./mesh-status.ts";
import { conditionText, NOW } from "./status.test-kit.ts";

function nodes(isPublic: boolean) {
  return [1, 2].map((number) =>
    node({
      name: `n${number}`,
      key: key(number),
      pods: [`10.${number}.1.0/24`],
      wireguardIP: `10.20${number}.0.1/24`,
      external: isPublic ? [`203.0.113.${number}`] : [],
    }),
  );
}

/**
 * Plans the meshes and returns them with their status. Clusters `a` and `b` have a node; others have none.
 */
function planned(meshes: readonly ClusterMeshObject[], isPublic = true) {
  const names = meshes.flatMap(({ spec }) => spec?.clusters ?? []).map(({ name }) => name);
  const nodesOf = (name: string) => nodes(isPublic).filter((_, index) => name === "ab"[index]);
  const clusters: PlanInput["clusters"] = new Map(
    names.map((name) => [`kilo/${name}/kubeconfig`, view({ nodes: nodesOf(name) })]),
  );
  const plan = planClusters({ meshes, clusters, holderOf: () => undefined });
  return meshes.map((object): ClusterMeshObject => {
    const meshPlan = plan.meshes.get(meshIdOf(object));
    assert.ok(meshPlan !== undefined);
    const desiredCount = (source: string, target: string) =>
      meshPlan.members.find(({ name }) => name === source)?.targets.get(target)?.peers.size ?? 0;
    const status = meshStatus({
      mesh: object,
      plan: meshPlan,
      connectionOf: () => ({ live: true }),
      syncStatusOf: (source, target) => {
        const desired = desiredCount(source, target);
        return { desired, upToDate: desired, heldBack: 0, conflicts: [] };
      },
      now: NOW,
    });
    return { ...object, status };
  });
}

const a = entry("a", ["10.1.0.0/16", "10.201.0.0/24"]);
const b = entry("b", ["10.2.0.0/16", "10.202.0.0/24"]);

describe("plan and status", () => {
  it("report a working mesh as ready, and are stable on the next reconcile", () => {
    const [first] = planned([mesh({ clusters: [a, b] })]);
    assert.ok(first?.status !== undefined);
    assert.equal(
      conditionText(first.status, "Ready"),
      "True Reconciled: all clusters reconciled successfully",
    );
    assert.equal(first.status.peersReady, "2/2");
    assert.deepEqual(planned([first])[0]?.status, first.status);
  });

  it("report a mesh without any endpoint as not ready, and name the annotation to set", () => {
    const [first] = planned([mesh({ clusters: [a, b] })], false);
    assert.equal(first?.status?.peersReady, "2/2");
    assert.match(
      conditionText(first.status, "Ready") ?? "",
      /^False NodeNoEndpoint: a: cannot connect to b: .*clustermesh-endpoint/,
    );
  });

  it("keep a running mesh when an overlapping one is added, even if the new object is older", () => {
    const [running] = planned([mesh({ name: "running", clusters: [a, b] })]);
    assert.ok(running !== undefined);
    const other = { clusters: [a, entry("c", ["10.2.0.0/16"])], createdAt: "2020-01-01T00:00:00Z" };
    const [still, newcomer] = planned([running, mesh({ name: "newcomer", ...other })]);
    assert.match(conditionText(still?.status ?? {}, "Ready") ?? "", /^True/);
    assert.match(conditionText(newcomer?.status ?? {}, "Ready") ?? "", /^False NetworksOverlap/);
    assert.match(
      conditionText(newcomer?.status ?? {}, "NetworksOverlap") ?? "",
      /^True CIDROverlap: .*mesh "running"/,
    );
  });

  it("report an invalid object that an older CRD admitted", () => {
    const [twice] = planned([mesh({ clusters: [a, a] })]);
    assert.match(
      conditionText(twice?.status ?? {}, "Ready") ?? "",
      /^False SpecInvalid: two clusters have the name "a"/,
    );
  });
});
