import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { meshEvents } from "./events.ts";
import { meshStatus } from "./mesh-status.ts";
import { type StatusOverrides, statusInput } from "./status.test-kit.ts";

const skip = (node: string) =>
  ({
    reason: "WGIPDuplicate",
    message: `node ${node} has duplicate WireGuard IP`,
    node,
    transient: false,
  }) as const;

/** The Events of the last transition when a mesh goes through these states. */
function lastEvents(...steps: readonly StatusOverrides[]): string[] {
  let status: StatusOverrides["status"];
  let events: string[] = [];
  for (const step of steps) {
    const input = statusInput({ ...step, status });
    status = meshStatus(input);
    events = meshEvents(input.mesh, status).map(
      ({ type, reason, action, message }) => `${type} ${reason} ${action}: ${message}`,
    );
  }
  return events;
}

describe("meshEvents", () => {
  const overlap: StatusOverrides = { blocked: { reason: "CIDROverlap", message: "10.0.0.0/16 is o's" } };
  const failing: StatusOverrides = { syncs: { "b>c": { error: "403" } } };
  const writing: StatusOverrides = { syncs: { "b>c": { upToDate: 1 } } };
  const ready = "Normal Reconciled Reconcile: all clusters reconciled successfully";
  const table: Record<string, [StatusOverrides[], string[]]> = {
    "reports a new mesh that is ready": [[{}], [ready]],
    "reports nothing if nothing changed": [[{}, {}], []],
    "reports nothing while a new mesh writes its Peers": [[writing], []],
    "reports nothing when a node joins": [[{}, writing], []],
    "reports an overlap": [[{}, overlap], ["Warning CIDROverlap Reconcile: 10.0.0.0/16 is o's"]],
    "does not repeat an overlap": [[overlap, overlap], []],
    "reports readiness after an overlap is resolved": [[overlap, {}], [ready]],
    "reports failing writes": [
      [{}, failing],
      ["Warning PeersNotWritten Reconcile: cluster b: cannot write to c: 403"],
    ],
    "does not repeat failing writes": [[failing, failing], []],
    "reports readiness after writes recover": [[failing, {}], [ready]],
    "reports a skipped node": [
      [{}, { exported: { a: { skipped: [skip("x")] } } }],
      ["Warning WGIPDuplicate SkipNodePeering: cluster a: node x has duplicate WireGuard IP"],
    ],
    "reports a further skipped node": [
      [
        { exported: { a: { skipped: [skip("x")] } } },
        { exported: { a: { skipped: [skip("x"), skip("y")] } } },
      ],
      ["Warning WGIPDuplicate SkipNodePeering: cluster a: node x has duplicate WireGuard IP (and 1 more)"],
    ],
    "reports nothing when fewer nodes are skipped": [
      [
        { exported: { a: { skipped: [skip("x"), skip("y")] } } },
        { exported: { a: { skipped: [skip("x")] } } },
      ],
      [],
    ],
  };
  for (const [what, [steps, expected]] of Object.entries(table)) {
    it(what, () => assert.deepEqual(lastEvents(...steps), expected));
  }

  it("refers to the ClusterMesh", () => {
    const { mesh } = statusInput();
    const [event] = meshEvents(mesh, meshStatus(statusInput()));
    assert.deepEqual(event?.regarding, {
      apiVersion: "kilo.squat.ai/v1alpha1",
      kind: "ClusterMesh",
      name: "m",
      namespace: "n",
      uid: "u",
    });
  });
});
