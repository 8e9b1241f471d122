/** Leaders, the anchor, and the networks that their Peers carry. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { meshMode } from "../../../mesh/index.ts";
import {
  A,
  A1,
  A2,
  allowedIPsByNode,
  B,
  B1,
  type ClusterOptions,
  entry,
  key,
  mesh,
  node,
  pair,
  peersOf,
  planInput,
  reasonsOf,
} from "../plan.test-kit.ts";
import { planClusters } from "../plan.ts";
import { parseMesh } from "../spec/parse.ts";
import { buildExport } from "./cluster-export.ts";
import { parseSourceNode } from "./node.ts";

describe("a location", () => {
  const inEurope = { location: "eu", granularity: "location" };
  const leader = { ...A1, ...inEurope };
  const follower = { ...A2, ...inEurope, wireguardIP: "" };
  const networks = ["10.1.0.0/16"];

  it("is represented by its leader's Peer, which carries the networks of all members", () => {
    assert.deepEqual(allowedIPsByNode({ networks, nodes: [node(follower), node(leader)] }), {
      a1: ["10.1.1.0/24", "10.1.2.0/24", "10.1.255.1/32", "192.168.1.1/32", "192.168.1.2/32"],
    });
  });

  it("moves to the next leader after a failure, once that node has a tunnel address", () => {
    const nodes = [node(leader), node({ ...follower, wireguardIP: "10.1.255.1/24" })];
    assert.deepEqual(Object.keys(allowedIPsByNode({ networks, nodes, stale: new Set(["a1"]) })), ["a2"]);
  });

  it("keeps its previous leader, with a warning, while the next one has no tunnel address", () => {
    const input = planInput({
      a: { networks, nodes: [node(leader), node(follower)], stale: new Set(["a1"]) },
      b: B,
    });
    assert.deepEqual(
      peersOf(pair(input, "a", "b")).map(({ name }) => name),
      ["mesh--a--a1"],
    );
    const member = planClusters(input).meshes.get("kilo/mesh")?.members[0];
    assert.deepEqual(member?.exported?.leaders, [{ location: "eu", node: "a1" }]);
    assert.deepEqual(reasonsOf(member?.warnings ?? []), ["LeaderNotAgreed"]);
  });

  it("prefers the leader recorded in the status to other nodes with a tunnel address", () => {
    const nodes = ["a1", "a2", "a3"].map((name, i) =>
      node({
        ...A1,
        ...inEurope,
        name,
        key: key(i),
        pods: [`10.1.${i}.0/24`],
        internal: [`192.168.1.${i + 1}`],
        wireguardIP: i === 0 ? "" : `10.1.255.${i}/24`,
      }),
    );
    const status = {
      clusters: [
        { name: "a", registeredPeers: 1, skippedNodes: 0, leaders: [{ location: "eu", node: "a3" }] },
      ],
    };
    const clusters = { a: { networks, nodes }, b: B };
    const name = (more: object) => peersOf(pair(planInput(clusters, more), "a", "b"))[0]?.name;
    assert.equal(name({}), "mesh--a--a2");
    assert.equal(name({ status }), "mesh--a--a3");
  });

  it("skips a member whose pod CIDR is not allowed, and carries the others", () => {
    const outOfRange = node({ ...follower, pods: ["172.20.0.0/24"] });
    assert.deepEqual(allowedIPsByNode({ networks, nodes: [node(leader), outOfRange] }), {
      a1: ["10.1.1.0/24", "10.1.255.1/32", "192.168.1.1/32"],
    });
  });

  it("skips all its members while none has a tunnel address", () => {
    const nodes = [node({ ...leader, wireguardIP: "" }), node(follower)];
    const exported = planClusters(planInput({ a: { networks, nodes }, b: B })).meshes.get("kilo/mesh")
      ?.members[0]?.exported;
    assert.deepEqual(reasonsOf(exported?.skipped ?? []), ["NodeNoWireguardIP", "NodeNoWireguardIP"]);
  });

  it("has one Peer per node with granularity full or cross", () => {
    for (const granularity of ["full", "cross"]) {
      const nodes = [A1, A2].map((each) => node({ ...each, location: "eu", granularity }));
      assert.deepEqual(Object.keys(allowedIPsByNode({ networks, nodes })), ["a1", "a2"]);
    }
  });
});

describe("shared networks", () => {
  const nodes = [node(A1), node(A2)].map((each) => ({
    ...each,
    metadata: {
      ...each.metadata,
      annotations: { ...each.metadata.annotations, "kilo.squat.ai/granularity": "full" },
    },
  }));
  const anchorOf = (a: ClusterOptions, anchor?: string) => {
    const status = { clusters: [{ name: "a", registeredPeers: 0, skippedNodes: 0, anchor }] };
    return planClusters(planInput({ a, b: B }, { status })).meshes.get("kilo/mesh")?.members[0]?.exported
      ?.anchor;
  };

  it("are carried by one Peer, and exclude the pod and tunnel networks", () => {
    const { a1, a2 } = allowedIPsByNode({
      networks: ["10.1.0.0/17", "10.1.255.0/24", "10.96.0.0/12"],
      nodes,
    });
    assert.deepEqual(
      a1?.filter((text) => !text.endsWith("/32")),
      ["10.1.1.0/24", "10.96.0.0/12"],
    );
    assert.deepEqual(
      a2?.filter((text) => !text.endsWith("/32")),
      ["10.1.2.0/24"],
    );
  });

  it("include a LAN even though it contains nodes", () => {
    assert.ok(
      allowedIPsByNode({ networks: ["10.1.0.0/16", "192.168.1.0/24"], nodes }).a1?.includes("192.168.1.0/24"),
    );
  });

  it("go to the first live node with an endpoint, and stay there while it is live", () => {
    assert.equal(anchorOf(A, undefined), "a1");
    const some = { ...A, nodes };
    assert.equal(anchorOf(some), "a1");
    assert.equal(anchorOf(some, "a2"), "a2");
    assert.equal(anchorOf({ ...some, stale: new Set(["a2"]) }, "a2"), "a1");
    assert.equal(anchorOf({ ...some, stale: new Set(["a1"]) }), "a2");
    assert.equal(anchorOf({ ...some, stale: new Set(["a1", "a2"]) }), "a1");
  });

  it("are withheld from a target that has addresses in them", () => {
    const b = { ...B, nodes: [node({ ...B1, internal: ["192.168.1.77"] })] };
    const { peers, problems } = pair(
      planInput({ a: { networks: ["10.1.0.0/16", "192.168.1.0/24"], nodes }, b }),
      "a",
      "b",
    );
    assert.ok(!peersOf({ peers, problems })[0]?.allowedIPs.includes("192.168.1.0/24"));
    assert.deepEqual(reasonsOf(problems), ["NetworkInTarget"]);
  });
});

describe("a cluster export", () => {
  it("is plain data that survives structuredClone", () => {
    const [member] = parseMesh(mesh({ clusters: [entry("a", A.networks), entry("b", B.networks)] })).members;
    assert.ok(member);
    const objects = [node({ ...A1, external: ["2001:db8::1"] }), node({ ...A2, key: undefined })];
    const mode = meshMode(objects);
    const nodes = objects.map((each) => parseSourceNode(each, member, mode));
    const exported = buildExport(member, nodes, mode, new Set(), { leaders: [] });
    assert.deepEqual([exported.segments.length, exported.summary.skipped.length], [1, 1]);
    assert.deepEqual(structuredClone(exported), exported);
  });
});
