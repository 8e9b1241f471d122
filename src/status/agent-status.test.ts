import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planInput, twoLocations } from "../mesh/fixtures.test-kit.ts";
import { planHost } from "../mesh/index.ts";
import { agentStatus, type MeshStatus, meshStatus, type ReconcileStatus } from "./agent-status.ts";

const APPLIED = { result: "applied", failures: [], kernelCalls: 7 } as const;

function statusOf(reconcile: ReconcileStatus, mesh?: MeshStatus) {
  return agentStatus({ node: "a1", agentVersion: "1.0.0", reconcile, mesh }, 0);
}

describe("agentStatus", () => {
  it("describes a converged node as plain JSON", () => {
    const status = statusOf(APPLIED, meshStatus(planHost(planInput("a1"))));
    assert.deepEqual(JSON.parse(JSON.stringify(status)), status);
    assert.deepEqual(
      [status.version, status.updatedAt, status.notReady],
      [1, "1970-01-01T00:00:00.000Z", []],
    );
    assert.deepEqual(status.mesh?.nodes, ["a1", "a2", "b1"]);
    assert.deepEqual([status.mesh?.segment?.leader, status.mesh?.isLeader], ["a1", true]);
  });

  it("names the readiness check that each outcome fails", () => {
    assert.deepEqual(statusOf({ result: "pending", message: "m" }).notReady, ["sync: m"]);
    assert.deepEqual(statusOf({ result: "node-missing", message: "m" }).notReady, ["node: m"]);
    assert.deepEqual(statusOf({ result: "failed", message: "m" }).notReady, ["apply: m"]);
    assert.deepEqual(statusOf({ ...APPLIED, failures: ["a", "b"] }).notReady, ["apply: a; b"]);
  });

  it("is not ready while the local node is excluded, and gives the reason", () => {
    const nodes = twoLocations().map((node) => (node.metadata.name === "a1" ? { ...node, spec: {} } : node));
    const { notReady } = statusOf(APPLIED, meshStatus(planHost(planInput("a1", { nodes }))));
    assert.match(notReady.join(), /^device: this node is excluded from the mesh: .*podCIDR/);
  });
});
