/** Overlap detection and validation. Includes the mesh validation cases of kilo-clustermesh-operator. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClusterEntry, ClusterMeshObject } from "../../api/types.ts";
import { entry, type MeshOptions, mesh } from "../plan.test-kit.ts";
import { planClusters } from "../plan.ts";

/** Why each blocked mesh is blocked, by mesh ID. */
function blockedMeshes(...meshes: readonly ClusterMeshObject[]): Record<string, string> {
  const plans = [meshes, [...meshes].reverse()].map((each) => {
    const plan = planClusters({ meshes: each, clusters: new Map(), holderOf: () => undefined });
    return Object.fromEntries(
      [...plan.meshes].flatMap(([id, { blocked }]) =>
        blocked ? [[id, `${blocked.reason}: ${blocked.message}`]] : [],
      ),
    );
  });
  assert.deepEqual(plans[0], plans[1], "the result depends on the order of the meshes");
  return plans[0] ?? {};
}

function meshOf(
  name: string,
  networks: Readonly<Record<string, readonly string[]>>,
  more: Partial<MeshOptions> = {},
) {
  const clusters = Object.entries(networks).map(([cluster, texts]) => entry(cluster, texts));
  return mesh({ name, clusters, ...more });
}

const HUB = { ceph: ["10.0.0.0/16"] };

describe("networks within a mesh", () => {
  it("are accepted if they are disjoint", () => {
    const first = {
      a: ["10.1.0.0/16", "10.200.0.0/24", "10.96.0.0/12", "fd00:1::/48"],
      b: ["10.2.0.0/16", "10.200.1.0/24", "10.112.0.0/12"],
    };
    assert.deepEqual(blockedMeshes(meshOf("m", first)), {});
  });

  it("must not overlap between clusters", () => {
    assert.deepEqual(
      blockedMeshes(meshOf("m", { a: ["10.96.0.0/12"], b: ["10.2.0.0/16", "10.96.0.0/12"] })),
      {
        "kilo/m":
          'CIDROverlap: mesh "m": CIDR overlap between cluster "a" (10.96.0.0/12) and cluster "b" (10.96.0.0/12)',
      },
    );
    assert.deepEqual(Object.keys(blockedMeshes(meshOf("m", { a: ["10.0.0.0/16"], b: ["10.0.128.0/17"] }))), [
      "kilo/m",
    ]);
  });

  it("must not overlap within one cluster", () => {
    assert.match(
      blockedMeshes(meshOf("m", { a: ["10.96.0.0/12", "10.96.128.0/17"], b: ["10.2.0.0/16"] }))["kilo/m"] ??
        "",
      /10\.96\.128\.0\/17/,
    );
  });
});

describe("networks of several meshes", () => {
  const one = meshOf("one", { ...HUB, x: ["10.1.0.0/16"] });
  const later = { createdAt: "2026-02-01T00:00:00Z" };

  it("may repeat for a shared cluster, and in meshes that share no cluster", () => {
    assert.deepEqual(blockedMeshes(one, meshOf("two", { ...HUB, y: ["10.2.0.0/16"] })), {});
    assert.deepEqual(blockedMeshes(one, meshOf("two", { y: ["10.1.0.0/16"], z: ["10.3.0.0/16"] })), {});
  });

  it("block only the newer mesh when they overlap, and the message names the other", () => {
    assert.deepEqual(blockedMeshes(one, meshOf("two", { ...HUB, y: ["10.1.0.0/16"] }, later)), {
      "kilo/two":
        'CIDROverlap: CIDR overlap between mesh "two" (cluster "y", 10.1.0.0/16) and mesh "one" (cluster "x", 10.1.0.0/16)',
    });
  });

  it("are compared across namespaces", () => {
    const local = { local: true, kubeconfigSecretRef: undefined };
    const [first, second] = ["one", "two"].map((namespace, i) =>
      mesh({
        name: "m",
        namespace,
        createdAt: `2026-01-0${i + 1}T00:00:00Z`,
        clusters: [entry("hub", ["10.0.0.0/16"], local), entry("tenant", ["10.1.0.0/16"])],
      }),
    );
    assert.ok(first && second);
    assert.deepEqual(blockedMeshes(first, second), {
      "two/m":
        'CIDROverlap: CIDR overlap between mesh "two/m" (cluster "tenant", 10.1.0.0/16) and mesh "one/m" (cluster "tenant", 10.1.0.0/16)',
    });
  });

  it("stay with the mesh whose status records them, even if the other mesh is older", () => {
    const status = {
      clusters: [{ name: "y", registeredPeers: 1, skippedNodes: 0, networks: ["10.1.0.0/16"] }],
    };
    const younger = meshOf("two", { ...HUB, y: ["10.1.0.0/16"] }, { ...later, status });
    assert.deepEqual(Object.keys(blockedMeshes(one, younger)), ["kilo/one"]);
  });

  it("stay with an invalid mesh whose status records them, because its Peers still exist", () => {
    const status = {
      clusters: [{ name: "x", registeredPeers: 1, skippedNodes: 0, networks: ["10.1.0.0/16"] }],
    };
    const wrong = meshOf("one", { ...HUB, x: ["10.1.0.0/16"], new: ["nonsense"] }, { status });
    const found = blockedMeshes(wrong, meshOf("two", { ...HUB, y: ["10.1.0.0/16"] }, later));
    assert.deepEqual(
      Object.values(found).map((why) => why.split(":")[0]),
      ["SpecInvalid", "CIDROverlap"],
    );
  });

  it("of a blocked mesh do not block a third mesh", () => {
    const second = meshOf("two", { ...HUB, y: ["10.1.0.0/16", "10.7.0.0/16"] }, later);
    const third = meshOf("three", { ...HUB, z: ["10.7.0.0/16"] }, { createdAt: "2026-03-01T00:00:00Z" });
    assert.deepEqual(Object.keys(blockedMeshes(one, second, third)), ["kilo/two"]);
  });

  it("are ignored for a mesh that is being deleted", () => {
    const gone = { ...one, metadata: { ...one.metadata, deletionTimestamp: "2026-03-01T00:00:00Z" } };
    assert.deepEqual(blockedMeshes(gone, meshOf("two", { ...HUB, y: ["10.1.0.0/16"] }, later)), {});
  });
});

describe("mesh validation", () => {
  const a = entry("a", ["10.1.0.0/16"]);
  const cases: Readonly<Record<string, readonly [ClusterEntry[], RegExp]>> = {
    "one cluster": [[a], /at least 2 clusters/],
    "a duplicate name": [
      [a, entry("a", ["10.2.0.0/16"], { kubeconfigSecretRef: { name: "x", key: "y" } })],
      /two clusters have the name "a"/,
    ],
    "two local clusters": [
      [1, 2].map((i) => entry(`c${i}`, [`10.${i}.0.0/16`], { local: true })),
      /both "c1" and "c2" are local/,
    ],
    "one cluster twice": [[a, { ...a, name: "b", allowedNetworks: ["10.2.0.0/16"] }], /the same kubeconfig/],
    "no kubeconfig": [
      [a, entry("b", ["10.2.0.0/16"], { kubeconfigSecretRef: undefined })],
      /cluster "b": it is not local but has no kubeconfigSecretRef/,
    ],
    "an invalid CIDR": [[a, entry("b", ["nonsense"])], /cluster "b": invalid CIDR "nonsense"/],
    "no networks": [[a, entry("b", [])], /no allowedNetworks/],
    "a default route": [[a, entry("b", ["0.0.0.0/0"])], /0\.0\.0\.0\/0 is a default route/],
    "a default route split into halves": [[a, entry("b", ["0.0.0.0/1", "128.0.0.0/1"])], /0\.0\.0\.0\/1/],
    "loopback addresses": [[a, entry("b", ["127.0.0.0/8"])], /not routable from other clusters/],
    "a name with invalid characters": [[a, entry("ü", ["10.2.0.0/16"])], /must be a DNS label/],
    "an invalid port": [[a, entry("b", ["10.2.0.0/16"], { wireguardPort: 70_000 })], /invalid wireguardPort/],
    "a thousand clusters": [
      Array.from({ length: 1000 }, (_, i) => entry(`c${i}`, ["10.1.0.0/16"])),
      /at most 128 clusters/,
    ],
    "a million networks": [
      [
        a,
        entry(
          "b",
          Array.from({ length: 1_000_000 }, () => "10.2.0.0/16"),
        ),
      ],
      /more than 64 allowedNetworks/,
    ],
  };
  for (const [name, [clusters, message]] of Object.entries(cases)) {
    it(`rejects ${name}`, () => {
      const why = blockedMeshes(mesh({ name: "m", clusters }))["kilo/m"];
      assert.match(why ?? "", /^SpecInvalid: /);
      assert.match(why ?? "", message);
      assert.ok((why?.length ?? 0) < 1000, "the message is too long");
    });
  }

  it("rejects a mesh name that is too long for a label", () => {
    const clusters = [a, entry("b", ["10.2.0.0/16"])];
    assert.deepEqual(blockedMeshes(mesh({ name: "m".repeat(63), clusters })), {});
    assert.match(
      Object.values(blockedMeshes(mesh({ name: "m".repeat(64), clusters })))[0] ?? "",
      /more than 63 characters/,
    );
  });

  it("masks host bits, with a warning", () => {
    const object = mesh({
      clusters: [entry("a", ["10.1.2.3/16", "FD00::/48"]), entry("b", ["10.2.0.0/16"])],
    });
    const plan = planClusters({ meshes: [object], clusters: new Map(), holderOf: () => undefined });
    assert.deepEqual(plan.meshes.get("kilo/mesh")?.members[0]?.warnings, [
      { reason: "HostBitsMasked", message: "allowed network 10.1.2.3/16 is read as 10.1.0.0/16" },
    ]);
  });
});
