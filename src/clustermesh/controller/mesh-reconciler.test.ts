import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { CLUSTER_INVENTORY, FINALIZER } from "../api/names.ts";
import type { ClusterMeshObject, ClusterMeshStatus } from "../api/types.ts";
import { MeshReconciler, type MeshReconcilerOptions } from "./mesh-reconciler.ts";

/** Without a finalizer, a deleted mesh has only its status to write. */
const DELETED = { name: "all", namespace: "ns", uid: "u", deletionTimestamp: "2026-01-01T00:00:00Z" };

describe("MeshReconciler", () => {
  it("releases a deleted mesh from an unreachable cluster after a minute, and reports it once", async () => {
    const leftBehind: string[] = [];
    let patches = 0;
    let mesh: ClusterMeshObject = {
      metadata: {
        ...DELETED,
        resourceVersion: "1",
        finalizers: [FINALIZER],
        annotations: { [CLUSTER_INVENTORY]: "gone/kubeconfig local" },
      },
      spec: {
        clusters: [
          { name: "a", local: true, allowedNetworks: ["10.1.0.0/16"] },
          {
            name: "b",
            kubeconfigSecretRef: { name: "gone", key: "kubeconfig" },
            allowedNetworks: ["10.2.0.0/16"],
          },
        ],
      },
    };
    const { runFor } = setUp(mesh, {
      client: {
        async patch(_resource, _name, body) {
          const { metadata } = body as ClusterMeshObject;
          patches += 1;
          mesh = {
            ...mesh,
            metadata: { ...mesh.metadata, ...metadata, resourceVersion: String(patches + 1) },
          };
          return mesh as never;
        },
        patchStatus: async () => assert.fail("there is no status to write"),
      },
      remainingPeers: (_mesh, id) => ({ peers: id === "local" ? 0 : undefined }),
      onLeftBehind: (_mesh, id) => leftBehind.push(id),
    });
    assert.equal(await runFor(60), true, "it asks to run again while a cleanup is pending");
    assert.deepEqual(leftBehind, []);
    assert.equal(await runFor(6), false);
    assert.deepEqual(leftBehind, ["ns/gone/kubeconfig"]);
    assert.deepEqual(mesh.metadata.finalizers, []);
    assert.equal(patches, 2, "one patch for each cluster");
  });

  it("writes and reports each status once, although an outdated CRD prunes one of its fields", async () => {
    let clustersReady = "1/2";
    const writes: string[] = [];
    const transitions: string[] = [];
    const summary = ({ clustersReady: ready, clusters }: ClusterMeshStatus = {}) =>
      `${ready ?? "none"}${clusters === undefined ? "" : " with anchor"}`;
    const { reconciler, runFor } = setUp(deletedMesh("1"), {
      client: {
        patch: async () => assert.fail("the mesh has no finalizer"),
        async patchStatus(_resource, _name, body) {
          const { clusters: _pruned, ...status } = (body as { readonly status: ClusterMeshStatus }).status;
          writes.push(summary(status));
          const stored = { ...deletedMesh(String(writes.length + 1)), status };
          // The watch delivers the same object again.
          setImmediate(() => reconciler.observe(structuredClone(stored)));
          return stored as never;
        },
      },
      statusOf: () => ({
        clustersReady,
        clusters: [{ name: "a", registeredPeers: 0, skippedNodes: 0, anchor: "a1" }],
      }),
      onStatusWritten: ({ status }, next) => transitions.push(`${summary(status)} > ${summary(next)}`),
    });
    await runFor(30);
    assert.deepEqual([writes, transitions], [["1/2"], ["none > 1/2 with anchor"]]);
    clustersReady = "2/2";
    await runFor(30);
    assert.deepEqual(writes, ["1/2", "2/2"]);
    assert.deepEqual(transitions.slice(1), ["1/2 with anchor > 2/2 with anchor"]);
  });

  it("accepts a lower resource version after the hub was restored from a backup", async () => {
    const versions: (string | undefined)[] = [];
    const { reconciler, runFor } = setUp(deletedMesh("500"), {
      client: {
        patch: async () => assert.fail("the mesh has no finalizer"),
        patchStatus: async () => deletedMesh("501") as never,
      },
      statusOf: ({ metadata }) => {
        versions.push(metadata.resourceVersion);
        return { clustersReady: `${versions.length}/9` };
      },
    });
    await runFor(1);
    reconciler.observe(deletedMesh("499"));
    await runFor(1);
    assert.deepEqual(versions, ["500", "501"], "a watch event older than our write is ignored");
    reconciler.observe(deletedMesh("501"));
    reconciler.observe(deletedMesh("70"));
    await runFor(1);
    assert.equal(versions.at(-1), "70");
  });
});

function deletedMesh(resourceVersion: string): ClusterMeshObject {
  return { metadata: { ...DELETED, resourceVersion } };
}

function setUp(
  mesh: ClusterMeshObject,
  options: Pick<MeshReconcilerOptions, "client"> & Partial<MeshReconcilerOptions>,
) {
  const clock = createFakeClock();
  const reconciler = new MeshReconciler(mesh, {
    clock,
    remainingPeers: () => undefined,
    usedConfirmations: () => [],
    statusOf: () => undefined,
    onStatusWritten: () => {},
    onLeftBehind: () => {},
    ...options,
  });
  /** Reconciles once a second, and resolves to the last result. */
  const runFor = async (seconds: number) => {
    let hasMoreWork = false;
    for (let second = 0; second < seconds; second++) {
      hasMoreWork = await reconciler.reconcile(new AbortController().signal);
      await clock.advance(1_000);
    }
    return hasMoreWork;
  };
  return { reconciler, runFor };
}
