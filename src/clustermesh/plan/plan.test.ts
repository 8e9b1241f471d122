/** What a cluster gets of another. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readAcceptance } from "../../mesh/index.ts";
import type { ClusterMeshStatus } from "../api/mesh-object.ts";
import {
  A,
  A1,
  A2,
  B,
  B1,
  type ClusterSketch,
  carried,
  entry,
  hub,
  idOf,
  key,
  mesh,
  node,
  pair,
  peersOf,
  reasonsOf,
  view,
} from "./plan.test-kit.ts";
import { planClusters } from "./plan.ts";

describe("a Peer", () => {
  it("carries pods, tunnel address, node address and services, and is dialled at the node", () => {
    assert.deepEqual(peersOf(pair(hub({ a: A, b: B }), "a", "b")), [
      {
        name: "mesh--a--a1",
        allowedIPs: ["10.1.1.0/24", "10.1.255.1/32", "10.96.0.0/16", "192.168.1.1/32"],
        endpoint: "203.0.113.1:51820",
        keepalive: 0,
      },
    ]);
  });

  it("has the old operator's labels and an owner, and no preshared key (W15, W17)", () => {
    const [peer] = pair(hub({ a: A, b: B }), "a", "b").peers.values();
    const { apiVersion, kind, metadata, spec } = JSON.parse(peer?.text ?? "");
    assert.deepEqual([apiVersion, kind], ["kilo.squat.ai/v1alpha1", "Peer"]);
    assert.deepEqual(metadata.labels, {
      "kilo-clustermesh.io/mesh": "mesh",
      "kilo-clustermesh.io/source-cluster": "a",
      "kilomesh.io/owner": "uid-of-kilo-mesh",
    });
    assert.deepEqual(Object.keys(spec), ["allowedIPs", "endpoint", "persistentKeepalive", "publicKey"]);
  });

  it("has an address once, also when the tunnel's is the node's", () => {
    const same = node({ ...A1, internal: ["10.1.255.1"] });
    assert.deepEqual(carried({ networks: ["10.1.0.0/16"], nodes: [same] }), {
      a1: ["10.1.1.0/24", "10.1.255.1/32"],
    });
  });

  it("has the highest keepalive of the mesh", () => {
    const keepalives = (a: number, b: number) => {
      const input = hub({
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

  it("W9: of a node that nobody can dial is kept alive, or agents would set their device up anew every 30 s", () => {
    const roaming = { ...A, nodes: [node({ ...A1, external: [] })] };
    const [peer] = peersOf(pair(hub({ a: roaming, b: B }), "a", "b"));
    assert.deepEqual([peer?.endpoint, peer?.keepalive], [undefined, 25]);
  });

  it("is the same object in all targets that take it, and changes in none but for the node that changed", () => {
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
    const input = hub({ a: { ...A, nodes: [node(A1), node(A2)] }, b: B, c });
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
  const dialledFrom = (
    a: ClusterSketch,
    external: readonly string[],
    internal: readonly string[] = ["192.168.2.1"],
  ) => {
    const { peers, problems } = pair(
      hub({ a, b: { ...B, nodes: [node({ ...B1, external, internal })] } }),
      "a",
      "b",
    );
    return [peersOf({ peers, problems })[0]?.endpoint, ...reasonsOf(problems)];
  };

  it("is of the first family that its nodes have, IPv4 first", () => {
    assert.deepEqual(dialledFrom(both, ["203.0.113.11", "2001:db8::11"]), ["203.0.113.1:51820"]);
    assert.deepEqual(dialledFrom(both, ["2001:db8::11"]), ["2001:db8::1:51820"]);
    assert.deepEqual(dialledFrom(both, []), ["203.0.113.1:51820"]);
  });

  it("is named when nobody shares its family", () => {
    assert.deepEqual(dialledFrom(A, ["2001:db8::11"]), ["203.0.113.1:51820", "NoSharedFamily"]);
  });
});

describe("W6: where the target's nodes hear a node that nobody can dial", () => {
  const heard = (...said: readonly unknown[]) => {
    const nodes = said.map((entry, i) =>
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
    return peersOf(pair(hub({ a: roaming, b: { ...B, nodes } }), "a", "b"))[0]?.endpoint;
  };
  const at = (IP: string, Port = 51820) => ({ IP, Port, Zone: "" });

  it("is its endpoint there", () => assert.equal(heard(at("203.0.113.7")), "203.0.113.7:51820"));

  it("counts as most of them say, whatever one of them says", () => {
    assert.equal(heard(at("198.51.100.1"), at("203.0.113.7"), at("203.0.113.7")), "203.0.113.7:51820");
    assert.equal(heard(at("203.0.113.7"), at("198.51.100.1")), "198.51.100.1:51820");
  });

  it("is nothing when it is malformed, private, local, empty or without a port", () => {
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
      assert.equal(heard(bad), undefined, JSON.stringify(bad));
    }
  });

  it("does not override what the node's owner said", () => {
    const b = {
      ...B,
      nodes: [
        node({
          ...B1,
          annotations: { "discovered-endpoints": JSON.stringify({ [key(1)]: at("198.51.100.42") }) },
        }),
      ],
    };
    assert.equal(peersOf(pair(hub({ a: A, b }), "a", "b"))[0]?.endpoint, "203.0.113.1:51820");
  });
});

describe("W28: a target that lists what it accepts", () => {
  it("gets no more, and says what it refused", () => {
    const accepts = readAcceptance({ a: "10.1.0.0/16" }).acceptance;
    const { peers, problems } = pair(hub({ a: A, b: { ...B, accepts } }), "a", "b");
    assert.deepEqual(peersOf({ peers, problems })[0]?.allowedIPs, ["10.1.1.0/24", "10.1.255.1/32"]);
    assert.deepEqual(reasonsOf(problems), ["NotAccepted", "NotAccepted"]);
    assert.equal(
      pair(hub({ a: A, b: { ...B, accepts: readAcceptance({}).acceptance } }), "a", "b").peers.size,
      0,
    );
  });
});

describe("W28: a target that accepts nothing more of a cluster", () => {
  it("is rid of its Peers at once: it said so itself, and no bad look is to be feared", () => {
    const accepts = readAcceptance({}).acceptance;
    const target = { ...B, accepts };
    assert.equal(pair(hub({ a: A, b: target }), "a", "b").removeAtOnce, true);
    assert.equal(pair(hub({ a: { ...A, nodes: [] }, b: target }), "a", "b").removeAtOnce, undefined);
  });

  it("a slip in its list names the entry, and does not free the Peers that stand there", () => {
    const planOf = (text: string) => {
      const accepts = readAcceptance({ a: text }).acceptance;
      return pair(hub({ a: A, b: { ...B, accepts } }), "a", "b");
    };
    const slip = planOf("10.1.0.0.0/16");
    assert.deepEqual([slip.peers.size, slip.removeAtOnce], [0, undefined]);
    assert.deepEqual(slip.problems[0], {
      reason: "AcceptInvalid",
      message:
        'clustermesh-accept of cluster "b", key "a": "10.1.0.0.0/16" is no network, and allows nothing',
    });
    // Also where nothing hangs on it.
    const { peers, problems } = planOf("0.0.0.0/0, oops");
    assert.deepEqual([peers.size, reasonsOf(problems)], [1, ["AcceptInvalid"]]);
  });

  it("one node that is not accepted, alone for a moment, does not free the Peers of all others", () => {
    const accepts = readAcceptance({ a: "10.1.2.0/24" }).acceptance;
    const { peers, problems, removeAtOnce } = pair(hub({ a: A, b: { ...B, accepts } }), "a", "b");
    assert.deepEqual([peers.size, new Set(reasonsOf(problems))], [0, new Set(["NotAccepted"])]);
    assert.equal(removeAtOnce, undefined);
  });
});

describe("two meshes that join the same two clusters", () => {
  it("the older one writes, the other says so and lets go of what it has", () => {
    const input = hub({ a: A, b: B });
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const younger = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const both = { ...input, meshes: [younger, ...input.meshes] };
    assert.equal(pair(both, "a", "b").peers.size, 1);
    const { peers, problems, removeAtOnce } = pair(both, "a", "b", "kilo/again");
    assert.deepEqual([peers.size, reasonsOf(problems), removeAtOnce], [0, ["Conflict"], true]);
  });

  it("an older one that comes to join them takes nothing from the younger, whose Peers stand there", () => {
    const input = hub({ a: A, b: B });
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const younger = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const holderOf = (target: string, text: string) => {
      const isThere = target === idOf("b") && text === key(1);
      return isThere ? { mesh: "kilo/again", source: "a" } : undefined;
    };
    const both = { ...input, meshes: [...input.meshes, younger], holderOf };
    assert.deepEqual(pair(both, "a", "b", "kilo/again").problems, []);
    assert.equal(pair(both, "a", "b", "kilo/again").peers.size, 1);
    assert.deepEqual(pair(both, "a", "b").problems, [
      { reason: "Conflict", message: 'mesh "kilo/again" joins the clusters of "a" and "b" already' },
    ]);
    assert.equal(pair(both, "b", "a").peers.size, 1, "the other way nobody was there before");
  });

  it("the younger, whose Peers stand there, keeps them through one bad look and a wrong kubeconfig", () => {
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const younger = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const holderOf = (_: string, text: string) => {
      return text === key(1) ? { mesh: "kilo/again", source: "a" } : undefined;
    };
    const withoutKey = node({ ...A1, key: undefined });
    const another = node({ ...A1, name: "x1", key: key(30), pods: ["10.9.1.0/24"] });
    for (const seen of [withoutKey, another]) {
      const input = hub({ a: { ...A, nodes: [seen] }, b: B });
      const both = { ...input, meshes: [...input.meshes, younger], holderOf };
      assert.equal(pair(both, "a", "b", "kilo/again").removeAtOnce, undefined);
    }
  });

  it("one whose entry means another cluster does not keep the other from writing", () => {
    const input = hub({ a: A, b: { ...B, entry: { allowedNetworks: ["10.9.0.0/16"] } } });
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const younger = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const both = { ...input, meshes: [...input.meshes, younger] };
    assert.equal(pair(both, "a", "b", "kilo/again").peers.size, 1);
    assert.equal(pair(both, "b", "a", "kilo/again").peers.size, 1);
    const { members = [] } = planClusters(both).meshes.get("kilo/mesh") ?? {};
    assert.deepEqual([...(members[0]?.targets.keys() ?? [])], [], "nothing is written into a stranger");
    assert.deepEqual(
      members[1]?.deserted?.map(({ text }) => text),
      ["10.9.0.0/16"],
    );
  });

  it("an older one that waits keeps what it had, and takes nothing that it never had", () => {
    const input = hub({ a: A, b: B });
    const clusters = [entry("a", A.networks), entry("b", B.networks)];
    const younger = mesh({ name: "again", createdAt: "2026-02-01T00:00:00Z", clusters });
    const sizeBeside = (status: ClusterMeshStatus) => {
      const older = mesh({ clusters: [...clusters, entry("c", B.networks)], status });
      return pair({ ...input, meshes: [younger, older] }, "a", "b", "kilo/again").peers.size;
    };
    const had = (name: string, networks: readonly string[]) => {
      return { name, networks, registeredPeers: 1, skippedNodes: 0 };
    };
    assert.equal(sizeBeside({}), 1);
    assert.equal(sizeBeside({ clusters: [had("a", A.networks)] }), 1);
    assert.equal(sizeBeside({ clusters: [had("a", A.networks), had("b", B.networks)] }), 0);
  });
});
