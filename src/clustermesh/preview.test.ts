import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PEER_LABELS } from "./api/names.ts";
import { A1, B1, entry, key, mesh, node } from "./plan/plan.test-kit.ts";
import { type ClusterObjects, type MeshPreview, previewMeshes } from "./preview.ts";

const MESH = mesh({ clusters: [entry("a", ["10.1.0.0/16"]), entry("b", ["10.2.0.0/16"])] });
const EMPTY: ReadonlyMap<string, ClusterObjects> = new Map([
  ["a", { nodes: [node(A1)], peers: [] }],
  ["b", { nodes: [node(B1)], peers: [] }],
]);

describe("a preview", () => {
  it("finds no changes if all Peers are up to date, even for a mesh without a UID", () => {
    const synced = applied(previewMeshes([MESH], EMPTY));
    const { uid: _, ...metadata } = MESH.metadata;
    for (const object of [MESH, { ...MESH, metadata }]) {
      const pairs = previewMeshes([object], synced).flatMap((preview) => preview.pairs);
      assert.equal(pairs.length, 2);
      assert.ok(pairs.every(({ plan }) => plan.peers.size === 1));
      assert.deepEqual(
        pairs.flatMap(({ changes }) => [...changes.apply, ...changes.remove, ...changes.conflicts]),
        [],
      );
    }
  });

  it("adopts Peers without an owner, even if another namespace has a mesh of the same name", () => {
    const others = mesh({
      namespace: "other",
      clusters: [entry("d", ["10.4.0.0/16"]), entry("e", ["10.5.0.0/16"])],
    });
    const found = previewMeshes([MESH, others], withoutOwner(applied(previewMeshes([MESH], EMPTY))));
    const changes = found.flatMap(({ pairs }) => pairs.map((pair) => pair.changes));
    assert.deepEqual(
      changes.map(({ apply, remove, heldBack, conflicts }) =>
        [apply, remove, heldBack, conflicts].map((all) => all.length),
      ),
      [
        [1, 0, 0, 0],
        [1, 0, 0, 0],
      ],
    );
  });

  it("does not remove Peers without an owner if two meshes of the same name could own them", () => {
    const { clusters } = MESH.spec ?? { clusters: [] };
    const sameName = [
      MESH,
      mesh({ namespace: "kilo", name: "mesh", clusters, createdAt: "2026-02-01T00:00:00Z" }),
    ].map((each, i) => ({
      ...each,
      metadata: { ...each.metadata, uid: `uid ${i}` },
    }));
    const found = previewMeshes(sameName, withoutOwner(applied(previewMeshes([MESH], EMPTY))));
    const changes = found.flatMap(({ pairs }) => pairs.map((pair) => pair.changes));
    assert.deepEqual(
      changes.flatMap(({ remove, heldBack }) => [...remove, ...heldBack]),
      [],
    );
  });

  it("does not choose a node that stopped checking in as the anchor", () => {
    const late = node({ ...A1, annotations: { "last-seen": "1700000000" } });
    const live = node({
      ...A1,
      name: "a2",
      key: key(2),
      pods: ["10.1.2.0/24"],
      wireguardIP: "10.1.255.2/24",
      internal: ["192.168.1.2"],
      external: ["203.0.113.2"],
      annotations: { "last-seen": "1700000100" },
    });
    const clusters = new Map([...EMPTY, ["a", { nodes: [late, live], peers: [] }]]);
    const [preview] = previewMeshes([MESH], clusters);
    assert.equal(preview?.plan.members[0]?.exported?.anchor, "a2");
  });
});

/** Removes the owner label, which kilo-clustermesh-operator does not set. */
function withoutOwner(clusters: ReadonlyMap<string, ClusterObjects>): ReadonlyMap<string, ClusterObjects> {
  return new Map(
    [...clusters].map(([name, cluster]) => {
      const peers = cluster.peers.map(({ metadata: { labels = {}, ...metadata }, ...peer }) => {
        const { [PEER_LABELS.owner]: _owner, ...rest } = labels;
        return { ...peer, metadata: { ...metadata, labels: rest } };
      });
      return [name, { ...cluster, peers }];
    }),
  );
}

/** The clusters after the previewed Peers have been written. */
function applied(previews: readonly MeshPreview[]): ReadonlyMap<string, ClusterObjects> {
  const pairs = previews.flatMap((preview) => preview.pairs);
  return new Map(
    [...EMPTY].map(([name, cluster]) => {
      const written = pairs.filter(({ target }) => target === name).flatMap(({ changes }) => changes.apply);
      return [name, { ...cluster, peers: written.map(({ text }) => JSON.parse(text)) }];
    }),
  );
}
