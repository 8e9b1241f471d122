/** Which meshes can be planned, with the old operator's own cases (clustermesh-operator.md §17, validation.mesh). */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClusterEntry, ClusterMeshObject } from "../api/mesh-object.ts";
import { entry, type MeshSketch, mesh } from "./plan.test-kit.ts";
import { planClusters } from "./plan.ts";

/** Why each mesh waits, by id. */
function waiting(...meshes: readonly ClusterMeshObject[]): Record<string, string> {
  const plans = [meshes, [...meshes].reverse()].map((each) => {
    const plan = planClusters({ meshes: each, clusters: new Map(), holderOf: () => undefined });
    return Object.fromEntries(
      [...plan.meshes].flatMap(([id, { blocked }]) =>
        blocked ? [[id, `${blocked.reason}: ${blocked.message}`]] : [],
      ),
    );
  });
  assert.deepEqual(plans[0], plans[1], "the order of the meshes matters");
  return plans[0] ?? {};
}

function joined(
  name: string,
  networks: Readonly<Record<string, readonly string[]>>,
  more: Partial<MeshSketch> = {},
) {
  const clusters = Object.entries(networks).map(([cluster, texts]) => entry(cluster, texts));
  return mesh({ name, clusters, ...more });
}

const HUB = { ceph: ["10.0.0.0/16"] };

describe("networks within a mesh", () => {
  it("may be many, as long as they are apart", () => {
    const first = {
      a: ["10.1.0.0/16", "10.200.0.0/24", "10.96.0.0/12", "fd00:1::/48"],
      b: ["10.2.0.0/16", "10.200.1.0/24", "10.112.0.0/12"],
    };
    assert.deepEqual(waiting(joined("m", first)), {});
  });

  it("of two clusters must not meet", () => {
    assert.deepEqual(waiting(joined("m", { a: ["10.96.0.0/12"], b: ["10.2.0.0/16", "10.96.0.0/12"] })), {
      "kilo/m":
        'CIDROverlap: mesh "m": CIDR overlap between cluster "a" (10.96.0.0/12) and cluster "b" (10.96.0.0/12)',
    });
    assert.deepEqual(Object.keys(waiting(joined("m", { a: ["10.0.0.0/16"], b: ["10.0.128.0/17"] }))), [
      "kilo/m",
    ]);
  });

  it("of one cluster must not meet either", () => {
    assert.match(
      waiting(joined("m", { a: ["10.96.0.0/12", "10.96.128.0/17"], b: ["10.2.0.0/16"] }))["kilo/m"] ?? "",
      /10\.96\.128\.0\/17/,
    );
  });
});

describe("W25: networks of several meshes", () => {
  const one = joined("one", { ...HUB, x: ["10.1.0.0/16"] });
  const later = { createdAt: "2026-02-01T00:00:00Z" };

  it("may share a cluster, and have the same networks where they share none", () => {
    assert.deepEqual(waiting(one, joined("two", { ...HUB, y: ["10.2.0.0/16"] })), {});
    assert.deepEqual(waiting(one, joined("two", { y: ["10.1.0.0/16"], z: ["10.3.0.0/16"] })), {});
  });

  it("that meet in a cluster: only the newcomer waits, and is told for whom", () => {
    assert.deepEqual(waiting(one, joined("two", { ...HUB, y: ["10.1.0.0/16"] }, later)), {
      "kilo/two":
        'CIDROverlap: CIDR overlap between mesh "two" (cluster "y", 10.1.0.0/16) and mesh "one" (cluster "x", 10.1.0.0/16)',
    });
  });

  it("of other namespaces count too", () => {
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
    assert.deepEqual(waiting(first, second), {
      "two/m":
        'CIDROverlap: CIDR overlap between mesh "two/m" (cluster "tenant", 10.1.0.0/16) and mesh "one/m" (cluster "tenant", 10.1.0.0/16)',
    });
  });

  it("that status records as a mesh's stay that one's, although the other mesh is older", () => {
    const status = {
      clusters: [{ name: "y", registeredPeers: 1, skippedNodes: 0, networks: ["10.1.0.0/16"] }],
    };
    const younger = joined("two", { ...HUB, y: ["10.1.0.0/16"] }, { ...later, status });
    assert.deepEqual(Object.keys(waiting(one, younger)), ["kilo/one"]);
  });

  it("that status records stay a mesh's while its object is wrong: its Peers still stand", () => {
    const status = {
      clusters: [{ name: "x", registeredPeers: 1, skippedNodes: 0, networks: ["10.1.0.0/16"] }],
    };
    const wrong = joined("one", { ...HUB, x: ["10.1.0.0/16"], new: ["nonsense"] }, { status });
    const found = waiting(wrong, joined("two", { ...HUB, y: ["10.1.0.0/16"] }, later));
    assert.deepEqual(
      Object.values(found).map((why) => why.split(":")[0]),
      ["SpecInvalid", "CIDROverlap"],
    );
  });

  it("a mesh that waits takes nothing from a third one", () => {
    const second = joined("two", { ...HUB, y: ["10.1.0.0/16", "10.7.0.0/16"] }, later);
    const third = joined("three", { ...HUB, z: ["10.7.0.0/16"] }, { createdAt: "2026-03-01T00:00:00Z" });
    assert.deepEqual(Object.keys(waiting(one, second, third)), ["kilo/two"]);
  });

  it("of a mesh that is being deleted count no more", () => {
    const gone = { ...one, metadata: { ...one.metadata, deletionTimestamp: "2026-03-01T00:00:00Z" } };
    assert.deepEqual(waiting(gone, joined("two", { ...HUB, y: ["10.1.0.0/16"] }, later)), {});
  });
});

describe("W24: a mesh whose object is wrong waits, and says why", () => {
  const a = entry("a", ["10.1.0.0/16"]);
  const cases: Readonly<Record<string, readonly [ClusterEntry[], RegExp]>> = {
    "one cluster": [[a], /at least 2 clusters/],
    "one name twice": [
      [a, entry("a", ["10.2.0.0/16"], { kubeconfigSecretRef: { name: "x", key: "y" } })],
      /two clusters have the name "a"/,
    ],
    "two local ones": [
      [1, 2].map((i) => entry(`c${i}`, [`10.${i}.0.0/16`], { local: true })),
      /both "c1" and "c2" are local/,
    ],
    "one cluster twice": [[a, { ...a, name: "b", allowedNetworks: ["10.2.0.0/16"] }], /the same kubeconfig/],
    "no kubeconfig": [
      [a, entry("b", ["10.2.0.0/16"], { kubeconfigSecretRef: undefined })],
      /cluster "b": it is not local but has no kubeconfigSecretRef/,
    ],
    "a network that is none": [[a, entry("b", ["nonsense"])], /cluster "b": invalid CIDR "nonsense"/],
    "no networks": [[a, entry("b", [])], /no allowedNetworks/],
    everything: [[a, entry("b", ["0.0.0.0/0"])], /0\.0\.0\.0\/0 is everything/],
    "everything, in two halves": [[a, entry("b", ["0.0.0.0/1", "128.0.0.0/1"])], /0\.0\.0\.0\/1/],
    "loopback addresses": [[a, entry("b", ["127.0.0.0/8"])], /no network that others can reach/],
    "a name of other characters": [[a, entry("ü", ["10.2.0.0/16"])], /other characters/],
    "a port that is none": [
      [a, entry("b", ["10.2.0.0/16"], { wireguardPort: 70_000 })],
      /invalid wireguardPort/,
    ],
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
    it(name, () => {
      const why = waiting(mesh({ name: "m", clusters }))["kilo/m"];
      assert.match(why ?? "", /^SpecInvalid: /);
      assert.match(why ?? "", message);
      assert.ok((why?.length ?? 0) < 1000, "the message is too long");
    });
  }

  it("a name that no label can hold", () => {
    const clusters = [a, entry("b", ["10.2.0.0/16"])];
    assert.deepEqual(waiting(mesh({ name: "m".repeat(63), clusters })), {});
    assert.match(
      Object.values(waiting(mesh({ name: "m".repeat(64), clusters })))[0] ?? "",
      /more than 63 characters/,
    );
  });

  it("host bits are masked, with a warning", () => {
    const object = mesh({
      clusters: [entry("a", ["10.1.2.3/16", "FD00::/48"]), entry("b", ["10.2.0.0/16"])],
    });
    const plan = planClusters({ meshes: [object], clusters: new Map(), holderOf: () => undefined });
    assert.deepEqual(plan.meshes.get("kilo/mesh")?.members[0]?.warnings, [
      { reason: "HostBitsMasked", message: "allowed network 10.1.2.3/16 is read as 10.1.0.0/16" },
    ]);
  });
});
