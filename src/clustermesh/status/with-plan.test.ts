/** Plan and status feed each other: what one decided, the other records, and the next plan keeps. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { meshIdOf, type PlanInput, planClusters } from "../plan/index.ts";
import { entry, key, mesh, node, view } from "../plan/plan.test-kit.ts";
import { meshStatus } from "./mesh-status.ts";
import { NOW, said } from "./status.test-kit.ts";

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

/** Clusters `a` and `b` with a node each; whoever else is named is known, and empty. */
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
    const wantedOf = (source: string, target: string) =>
      meshPlan.members.find(({ name }) => name === source)?.targets.get(target)?.peers.size ?? 0;
    const status = meshStatus({
      mesh: object,
      plan: meshPlan,
      sightOf: () => ({ live: true }),
      workOf: (source, target) => {
        const wanted = wantedOf(source, target);
        return { wanted, standing: wanted, heldBack: 0, conflicts: [] };
      },
      now: NOW,
    });
    return { ...object, status };
  });
}

const a = entry("a", ["10.1.0.0/16", "10.201.0.0/24"]);
const b = entry("b", ["10.2.0.0/16", "10.202.0.0/24"]);

describe("plan and status", () => {
  it("a mesh that works is ready, and looking again changes nothing", () => {
    const [first] = planned([mesh({ clusters: [a, b] })]);
    assert.ok(first?.status !== undefined);
    assert.equal(said(first.status, "Ready"), "True Reconciled: all clusters reconciled successfully");
    assert.equal(first.status.peersReady, "2/2");
    assert.deepEqual(planned([first])[0]?.status, first.status);
  });

  it("a mesh in which nobody can dial anybody is not ready, and says what it lacks", () => {
    const [first] = planned([mesh({ clusters: [a, b] })], false);
    assert.equal(first?.status?.peersReady, "2/2");
    assert.match(
      said(first.status, "Ready") ?? "",
      /^False NodeNoEndpoint: a: nothing connects it with b: .*clustermesh-endpoint/,
    );
  });

  it("W25: of two meshes whose networks meet, the one that was there goes on, also when the other one's object is older", () => {
    const [running] = planned([mesh({ name: "running", clusters: [a, b] })]);
    assert.ok(running !== undefined);
    const other = { clusters: [a, entry("c", ["10.2.0.0/16"])], createdAt: "2020-01-01T00:00:00Z" };
    const [still, newcomer] = planned([running, mesh({ name: "newcomer", ...other })]);
    assert.match(said(still?.status ?? {}, "Ready") ?? "", /^True/);
    assert.match(said(newcomer?.status ?? {}, "Ready") ?? "", /^False NetworksOverlap/);
    assert.match(
      said(newcomer?.status ?? {}, "NetworksOverlap") ?? "",
      /^True CIDROverlap: .*mesh "running"/,
    );
  });

  it("W24: an object that an older definition let through is told what is wrong with it", () => {
    const [twice] = planned([mesh({ clusters: [a, a] })]);
    assert.match(
      said(twice?.status ?? {}, "Ready") ?? "",
      /^False SpecInvalid: two clusters have the name "a"/,
    );
  });
});
