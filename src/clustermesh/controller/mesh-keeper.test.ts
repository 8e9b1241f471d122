import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createLogger } from "../../telemetry/index.ts";
import type { ClusterMeshObject, ClusterMeshStatus } from "../api/mesh-object.ts";
import { CLUSTERS, FINALIZER } from "../api/names.ts";
import { MeshKeeper } from "./mesh-keeper.ts";

describe("a mesh that is deleted while one of its clusters is gone for good", () => {
  it("waits for that cluster once, for a minute, and says once what stays there", async () => {
    const { look, told, patches, mesh } = begin();
    for (let second = 0; second <= 65; second += 1) await look(second);
    assert.deepEqual(told, ["ns/gone/kubeconfig"]);
    assert.deepEqual(mesh().metadata.finalizers, []);
    assert.equal(patches.length, 2, "one for each cluster that it leaves");
  });
});

describe("a status of which an older definition drops a field", () => {
  it("is written once and told once, not every second; so is the next one", async () => {
    const { look, writes, told, say } = cutting();
    for (let second = 0; second < 30; second += 1) await look(second);
    assert.deepEqual([writes, told], [["1/2"], ["none > 1/2 with anchor"]]);
    say("2/2");
    for (let second = 30; second < 60; second += 1) await look(second);
    assert.deepEqual(writes, ["1/2", "2/2"]);
    assert.deepEqual(told.slice(1), ["1/2 with anchor > 2/2 with anchor"]);
  });
});

describe("a ClusterMesh of a hub that was restored from a backup", () => {
  it("is seen as it is now, although its version is lower than that of our last write", async () => {
    const seen: (string | undefined)[] = [];
    const object = (resourceVersion: string): ClusterMeshObject => ({
      metadata: {
        name: "all",
        namespace: "ns",
        uid: "u",
        deletionTimestamp: "2026-01-01T00:00:00Z",
        resourceVersion,
      },
    });
    const keeper = new MeshKeeper(object("500"), {
      client: {
        patch: async () => assert.fail("it has no finalizer"),
        patchStatus: async () => object("501") as never,
      },
      surroundings: surroundingsAt(() => 0),
      ...{ mayWrite: () => true, confirmedBefore: () => [], remainsIn: () => undefined },
      statusOf: ({ metadata }) => {
        seen.push(metadata.resourceVersion);
        return { clustersReady: `${seen.length}/9` };
      },
      ...{ onStatus: () => {}, onLeftBehind: () => {} },
    });
    const look = async (state: number) => {
      keeper.look(state);
      await new Promise(setImmediate);
    };
    await look(1);
    keeper.see(object("499"));
    await look(2);
    assert.deepEqual(seen, ["500", "501"], "the watch is behind our write");
    keeper.see(object("501"));
    keeper.see(object("70"));
    await look(3);
    assert.equal(seen.at(-1), "70");
  });
});

/** A hub that keeps no `clusters` of a status, and a mesh that has left all of its own, so that there is only its status to write. */
function cutting() {
  let now = 0;
  let clustersReady = "1/2";
  const [writes, told]: [string[], string[]] = [[], []];
  const metadata = { name: "all", namespace: "ns", uid: "u", deletionTimestamp: "2026-01-01T00:00:00Z" };
  const first: ClusterMeshObject = { metadata: { ...metadata, resourceVersion: "1" } };
  const words = ({ clustersReady: ready, clusters }: ClusterMeshStatus = {}) =>
    `${ready ?? "none"}${clusters === undefined ? "" : " with anchor"}`;
  const keeper = new MeshKeeper(first, {
    client: {
      patch: async () => assert.fail("it has no finalizer"),
      async patchStatus(_resource: unknown, _name: string, body: unknown) {
        const { clusters: _dropped, ...status } = (body as { readonly status: ClusterMeshStatus }).status;
        writes.push(words(status));
        const answer = { metadata: { ...metadata, resourceVersion: String(writes.length + 1) }, status };
        // The watch brings the same again.
        setImmediate(() => keeper.see(structuredClone(answer)));
        return answer as never;
      },
    },
    surroundings: surroundingsAt(() => now),
    mayWrite: () => true,
    confirmedBefore: () => [],
    remainsIn: () => undefined,
    statusOf: () => ({
      clustersReady,
      clusters: [{ name: "a", registeredPeers: 0, skippedNodes: 0, anchor: "a1" }],
    }),
    onStatus: ({ status }, after) => told.push(`${words(status)} > ${words(after)}`),
    onLeftBehind: () => {},
  });
  return {
    ...{ writes, told },
    say(ready: string) {
      clustersReady = ready;
    },
    async look(second: number) {
      now = second;
      keeper.look(second);
      await new Promise(setImmediate);
    },
  };
}

function surroundingsAt(now: () => number) {
  return {
    clock: { now: () => now() * 1_000, elapsed: () => now() * 1_000, after: () => () => {} },
    random: () => 0,
    log: createLogger({ level: "none", component: "test" }),
  };
}

interface Patch {
  readonly metadata: {
    readonly finalizers: readonly string[];
    readonly annotations: Readonly<Record<string, string | null>>;
  };
}

/** A hub that keeps the object, and a mesh of two clusters: one is empty already, the other was never heard. */
function begin() {
  let now = 0;
  let version = 1;
  const told: string[] = [];
  const patches: Patch[] = [];
  let mesh: ClusterMeshObject = {
    metadata: {
      ...{ name: "all", namespace: "ns", uid: "u", resourceVersion: "1", finalizers: [FINALIZER] },
      deletionTimestamp: "2026-01-01T00:00:00Z",
      annotations: { [CLUSTERS]: "gone/kubeconfig local" },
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
  const client = {
    async patch(_resource: unknown, _name: string, body: unknown) {
      const { metadata } = body as Patch;
      patches.push({ metadata });
      version += 1;
      const annotations = { [CLUSTERS]: metadata.annotations[CLUSTERS] ?? "" };
      const { finalizers } = metadata;
      mesh = {
        ...mesh,
        metadata: { ...mesh.metadata, annotations, finalizers, resourceVersion: String(version) },
      };
      return mesh as never;
    },
    patchStatus: async () => assert.fail("there is no status to write"),
  };
  const keeper = new MeshKeeper(mesh, {
    client,
    surroundings: surroundingsAt(() => now),
    mayWrite: () => true,
    confirmedBefore: () => [],
    remainsIn: (_mesh, id) => ({ peers: id === "local" ? 0 : undefined }),
    statusOf: () => undefined,
    onStatus: () => {},
    onLeftBehind: (_mesh, id) => told.push(id),
  });
  const look = async (second: number) => {
    now = second;
    keeper.look(second);
    await new Promise(setImmediate);
  };
  return { look, told, patches, mesh: () => mesh };
}
