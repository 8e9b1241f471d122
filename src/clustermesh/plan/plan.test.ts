import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readAcceptance } from "../../mesh/index.ts";
import type { ClusterMeshStatus } from "../api/types.ts";
import {
  A,
  A1,
  A2,
  allowedIPsByNode,
  B,
  B1,
  type ClusterOptions,
  entry,
  idOf,
  key,
  mesh,
  node,
  pair,
  peersOf,
  planInput,
  reasonsOf,
  view,
} from "./plan.test-kit.ts";
import { planClusters } from "./plan.ts";

describe("a Peer", () => {
  it("carries the pod CIDR, tunnel address, node address and services, and has the node's endpoint", () => {
    assert.deepEqual(peersOf(pair(planInput({ a: A, b: B }), "a", "b")), [
      {
        name: "mesh--a--a1",
        allowedIPs: ["10.1.1.0/24", "10.1.255.1/32", "10.96.0.0/16", "192.168.1.1/32"],
        endpoint: "203.0.113.1:51820",
        keepalive: 0,
      },
    ]);
  });

  it("has the mesh, source and owner labels, and no preshared key", () => {
    const [peer] = pair(planInput({ a: A, b: B }), "a", "b").peers.values();
    const { apiVersion, kind, metadata, spec } = JSON.parse(peer?.text ?? "");
    assert.deepEqual([apiVersion, kind], ["kilo.squat.ai/v1alpha1", "Peer"]);
    assert.deepEqual(metadata.labels, {
      "kilo-clustermesh.io/mesh": "mesh",
      "kilo-clustermesh.io/source-cluster": "a",
      "kilomesh.io/owner": "uid-of-kilo-mesh",
    });
    assert.deepEqual(Object.keys(spec), ["allowedIPs", "endpoint", "persistentKeepalive", "publicKey"]);
  });

  it("lists an address once, even if it is both the tunnel address and the node address", () => {
    const same = node({ ...A1, internal: ["10.1.255.1"] });
    assert.deepEqual(allowedIPsByNode({ networks: ["10.1.0.0/16"], nodes: [same] }), {
      a1: ["10.1.1.0/24", "10.1.255.1/32"],
    });
  });

  it("has the highest keepalive of the mesh", () => {
    const keepalives = (a: number, b: number) => {
      const input = planInput({
        a: { ...A, entry: { persistentKeepalive: a } },
        b: { ...B, entry: { persistentKeepalive: b } },
      });
      return ["a", "b"].map(
        (source) => peersOf(pair(input, source, source === "a" ? "b" : "a"))[0]?.keepalive,
      );
    };
    assert.deepEqual(keepalives(0, 25), [25, 25]);
    assert.deepEqual(keepalives(30, 25), [30, 30]);
    assert.deepEqual(keepalives(0, 0), [0, 0]);
  });

  it("has a keepalive if its node has no endpoint, or agents would reconfigure the device every 30 s", () => {
    const roaming = { ...A, nodes: [node({ ...A1, external: [] })] };
    const [peer] = peersOf(pair(planInput({ a: roaming, b: B }), "a", "b"));
    assert.deepEqual([peer?.endpoint, peer?.keepalive], [undefined, 25]);
  });

  it("is the same object in all targets, and is replaced only if its own node changes", () => {
    const c = {
      networks: ["10.3.0.0/16"],
      nodes: [
        node({
          ...B1,
          name: "c1",
          key: key(21),
          pods: ["10.3.1.0/24"],
          wireguardIP: "10.3.255.1/24",
          internal: ["192.168.3.1"],
        }),
      ],
    };
    const input = planInput({ a: { ...A, nodes: [node(A1), node(A2)] }, b: B, c });
    const first = planClusters(input);
    const targets = first.meshes.get("kilo/mesh")?.members[0]?.targets;
    assert.equal(targets?.get("b"), targets?.get("c"));

    const moved = view({ nodes: [node({ ...A1, external: ["203.0.113.99"] }), node(A2)] });
    const second = planClusters({ ...input, clusters: new Map(input.clusters).set(idOf("a"), moved) }, first);
    const [before, after] = [first, second].map((plan) => plan.meshes.get("kilo/mesh")?.members);
    assert.equal(after?.[1]?.targets.get("c"), before?.[1]?.targets.get("c"));
    const peers = (members: typeof before) => members?.[0]?.targets.get("b")?.peers;
    assert.equal(peers(after)?.get("mesh--a--a2"), peers(before)?.get("mesh--a--a2"));
    assert.notEqual(peers(after)?.get("mesh--a--a1"), peers(before)?.get("mesh--a--a1"));
  });
});

describe("the endpoint for a target", () => {
  const both = { ...A, nodes: [node({ ...A1, external: ["203.0.113.1", "2001:db8::1"] })] };
  const endpointFor = (
    a: ClusterOptions,
    external: readonly string[],
    internal: readonly string[] = ["192.168.2.1"],
  ) => {
    const { peers, problems } = pair(
      planInput({ a, b: { ...B, nodes: [node({ ...B1, external, internal })] } }),
      "a",
      "b",
    );
    return [peersOf({ peers, problems })[0]?.endpoint, ...reasonsOf(problems)];
  };

  it("has an address family of the target's nodes, preferably IPv4", () => {
    assert.deepEqual(endpointFor(both, ["203.0.113.11", "2001:db8::11"]), ["203.0.113.1:51820"]);
    assert.deepEqual(endpointFor(both, ["2001:db8::11"]), ["2001:db8::1:51820"]);
    assert.deepEqual(endpointFor(both, []), ["203.0.113.1:51820"]);
  });

  it("is reported if the target lacks its address family", () => {
    assert.deepEqual(endpointFor(A, ["2001:db8::11"]), ["203.0.113.1:51820", "NoSharedFamily"]);
  });
});

describe("an endpoint that the target discovered for a roaming node", () => {
  const discovered = (...reports: readonly unknown[]) => {
    const nodes = reports.map((entry, i) =>
      node({
        ...B1,
        name: `b${i}`,
        key: key(30 + i),
        annotations: {
          "discovered-endpoints": typeof entry === "string" ? entry : JSON.stringify({ [key(1)]: entry }),
        },
      }),
    );
    const roaming = { ...A, nodes: [node({ ...A1, external: [] })] };
    return peersOf(pair(planInput({ a: roaming, b: { ...B, nodes } }), "a", "b"))[0]?.endpoint;
  };
  const at = (IP: string, Port = 51820) => ({ IP, Port, Zone: "" });

  it("becomes the Peer's endpoint", () => assert.equal(discovered(at("203.0.113.7")), "203.0.113.7:51820"));

  it("is chosen by majority, and then by sort order", () => {
    assert.equal(discovered(at("198.51.100.1"), at("203.0.113.7"), at("203.0.113.7")), "203.0.113.7:51820");
    assert.equal(discovered(at("203.0.113.7"), at("198.51.100.1")), "198.51.100.1:51820");
  });

  it("is ignored if it is malformed, private, local, empty or has no port", () => {
    for (const bad of [
      "{",
      "[]",
      "null",
      at("10.0.0.5"),
      at("127.0.0.1"),
      at("169.254.1.1"),
      at(""),
      at("203.0.113.7", 0),
      7,
      null,
    ]) {
      assert.equal(discovered(bad), undefined, JSON.stringify(bad));
    }
  });

  it("does not override a configured endpoint", () => {
    const b = {
      ...B,
      nodes: [
        node({
          ...B1,
          annotations: { "discovered-endpoints": JSON.stringify({ [key(1)]: at("198.51.100.42") }) },
        }),
      ],
    };
    assert.equal(peersOf(pair(planInput({ a: A, b }), "a", "b"))[0]?.endpoint, "203.0.113.1:51820");
  });
});

describe("a target with an accept list", () => {
  it("gets only the listed networks, and the others are reported", () => {
    const accepts = readAcceptance({ a: "10.1.0.0/16" }).acceptance;
    const { peers, problems } = pair(planInput({ a: A, b: { ...B, accepts } }), "a", "b");
    assert.deepEqual(peersOf({ peers, problems })[0]?.allowedIPs, ["10.1.1.0/24", "10.1.255.1/32"]);
    assert.deepEqual(reasonsOf(problems), ["NotAccepted", "NotAccepted"]);
    assert.equal(
      pair(planInput({ a: A, b: { ...B, accepts: readAcceptance({}).acceptance } }), "a", "b").peers.size,
      0,
    );
  });
});

describe("a target that accepts nothing from a source", () => {
  it("bypasses the shrink guard if the source is not listed and has nodes", () => {
    const accepts = readAcceptance({}).acceptance;
    const target = { ...B, accepts };
    assert.equal(pair(planInput({ a: A, b: target }), "a", "b").removeAtOnce, true);
    assert.equal(pair(planInput({ a: { ...A, nodes: [] }, b: target }), "a", "b").removeAtOnce, undefined);
  });

  it("reports an invalid CIDR in its list, and does not bypass the shrink guard", () => {
    const planOf = (text: string) => {
      const accepts = readAcceptance({ a: text }).acceptance;
      return pair(planInput({ a: A, b: { ...B, accepts } }), "a", "b");
    };
    const invalid = planOf("10.1.0.0.0/16");
    assert.deepEqual([invalid.peers.size, invalid.removeAtOnce], [0, undefined]);
    assert.deepEqual(invalid.problems[0], {
      reason: "AcceptInvalid",
      message: 'clustermesh-accept of cluster "b", key "a": ignoring invalid CIDR "10.1.0.0.0/16"',
    });
    // The error is reported even if no network is rejected.
    const { peers, problems } = planOf("0.0.0.0/0, oops");
    assert.deepEqual([peers.size, reasonsOf(problems)], [1, ["AcceptInvalid"]]);
  });

  it("does not bypass the shrink guard just because the only current node is not accepted", () => {
    const accepts = readAcceptance({ a: "10.1.2.0/24" }).acceptance;
    const { peers, problems, removeAtOnce } = pair(planInput({ a: A, b: { ...B, accepts } }), "a", "b");
    assert.deepEqual([peers.size, new Set(reasonsOf(problems))], [0, new Set(["NotAccepted"])]);
    assert.equal(removeAtOnce, undefined);
  });
});

describe("two meshes that join the same two clusters", () => {
  it("leave the pair to the older mesh; the newer one reports a conflict and removes its Peers", () => {
    const input = planInput({ a: A, b: B });
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const newer = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const both = { ...input, meshes: [newer, ...input.meshes] };
    assert.equal(pair(both, "a", "b").peers.size, 1);
    const { peers, problems, removeAtOnce } = pair(both, "a", "b", "kilo/again");
    assert.deepEqual([peers.size, reasonsOf(problems), removeAtOnce], [0, ["Conflict"], true]);
  });

  it("leave the pair to the newer mesh if its Peers already exist", () => {
    const input = planInput({ a: A, b: B });
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const newer = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const holderOf = (target: string, text: string) => {
      const isThere = target === idOf("b") && text === key(1);
      return isThere ? { mesh: "kilo/again", source: "a" } : undefined;
    };
    const both = { ...input, meshes: [...input.meshes, newer], holderOf };
    assert.deepEqual(pair(both, "a", "b", "kilo/again").problems, []);
    assert.equal(pair(both, "a", "b", "kilo/again").peers.size, 1);
    assert.deepEqual(pair(both, "a", "b").problems, [
      { reason: "Conflict", message: 'mesh "kilo/again" already joins clusters "a" and "b"' },
    ]);
    assert.equal(pair(both, "b", "a").peers.size, 1, "the opposite direction has no Peers yet");
  });

  it("do not remove the newer mesh's Peers after a bad Node list or with a wrong kubeconfig", () => {
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const newer = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const holderOf = (_: string, text: string) => {
      return text === key(1) ? { mesh: "kilo/again", source: "a" } : undefined;
    };
    const withoutKey = node({ ...A1, key: undefined });
    const another = node({ ...A1, name: "x1", key: key(30), pods: ["10.9.1.0/24"] });
    for (const seen of [withoutKey, another]) {
      const input = planInput({ a: { ...A, nodes: [seen] }, b: B });
      const both = { ...input, meshes: [...input.meshes, newer], holderOf };
      assert.equal(pair(both, "a", "b", "kilo/again").removeAtOnce, undefined);
    }
  });

  it("leave the pair to the newer mesh if the older one's entry does not match its cluster", () => {
    const input = planInput({ a: A, b: { ...B, entry: { allowedNetworks: ["10.9.0.0/16"] } } });
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const newer = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const both = { ...input, meshes: [...input.meshes, newer] };
    assert.equal(pair(both, "a", "b", "kilo/again").peers.size, 1);
    assert.equal(pair(both, "b", "a", "kilo/again").peers.size, 1);
    const { members = [] } = planClusters(both).meshes.get("kilo/mesh") ?? {};
    assert.deepEqual([...(members[0]?.targets.keys() ?? [])], [], "a mismatched cluster gets no Peers");
    assert.deepEqual(
      members[1]?.mismatchedNetworks?.map(({ text }) => text),
      ["10.9.0.0/16"],
    );
  });

  it("leave the pair to a blocked older mesh only if its status records both clusters", () => {
    const input = planInput({ a: A, b: B });
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const newer = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const sizeBeside = (status: ClusterMeshStatus) => {
      const older = mesh({ clusters: [...clusters, entry("c", B.networks)], status });
      return pair({ ...input, meshes: [newer, older] }, "a", "b", "kilo/again").peers.size;
    };
    const had = (name: string, networks: readonly string[]) => {
      return { name, networks, registeredPeers: 1, skippedNodes: 0 };
    };
    assert.equal(sizeBeside({}), 1);
    assert.equal(sizeBeside({ clusters: [had("a", A.networks)] }), 1);
    assert.equal(sizeBeside({ clusters: [had("a", A.networks), had("b", B.networks)] }), 0);
  });
});
