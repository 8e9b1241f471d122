/** Endpoints, addresses and keys that cannot be routed to the cluster that claims them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  A,
  A1,
  address,
  allowedIPsByNode,
  B,
  B1,
  type ClusterOptions,
  idOf,
  key,
  node,
  pair,
  peersOf,
  planInput,
  reasonsOf,
} from "../plan.test-kit.ts";
import { planClusters } from "../plan.ts";

describe("routing loop prevention", () => {
  it("drops a node's internal address if it is also the endpoint", () => {
    const flat = node({ ...A1, external: [], annotations: { "clustermesh-endpoint": "192.168.1.1:51820" } });
    const { peers, problems } = pair(planInput({ a: { ...A, nodes: [flat] }, b: B }), "a", "b");
    assert.deepEqual(peersOf({ peers, problems })[0]?.allowedIPs, [
      "10.1.1.0/24",
      "10.1.255.1/32",
      "10.96.0.0/16",
    ]);
    assert.deepEqual(reasonsOf(problems), ["EndpointInNetwork"]);
  });

  it("drops the public address of a node with a DNS endpoint, which may resolve to it", () => {
    const named = {
      external: [],
      internal: ["203.0.113.1"],
      annotations: { "force-endpoint": "n1.example.com:51820" },
    };
    const { peers, problems } = pair(
      planInput({ a: { ...A, nodes: [node({ ...A1, ...named })] }, b: B }),
      "a",
      "b",
    );
    assert.ok(!peersOf({ peers, problems })[0]?.allowedIPs.includes("203.0.113.1/32"));
    assert.deepEqual(reasonsOf(problems), ["EndpointInNetwork"]);
  });

  it("drops a LAN from the anchor if it contains an endpoint", () => {
    const flat = node({ ...A1, external: [], annotations: { "clustermesh-endpoint": "192.168.1.1:51820" } });
    assert.deepEqual(allowedIPsByNode({ networks: ["10.1.0.0/16", "192.168.1.0/24"], nodes: [flat] }), {
      a1: ["10.1.1.0/24", "10.1.255.1/32"],
    });
  });

  it("drops an endpoint that is the node's tunnel address", () => {
    const looped = node({ ...A1, annotations: { "clustermesh-endpoint": "10.1.255.1:51820" } });
    const { problems, peers } = pair(planInput({ a: { ...A, nodes: [looped] }, b: B }), "a", "b");
    assert.equal(peersOf({ peers, problems })[0]?.endpoint, undefined);
    assert.deepEqual(reasonsOf(problems), ["EndpointInTunnel"]);
  });
});

describe("a node address outside allowedNetworks", () => {
  const claiming = (internal: string): ClusterOptions => ({
    ...A,
    nodes: [node({ ...A1, internal: [internal] })],
  });
  const C: ClusterOptions = {
    networks: ["10.3.0.0/16"],
    nodes: [
      node({
        ...B1,
        name: "c1",
        key: key(21),
        pods: ["10.3.1.0/24"],
        wireguardIP: "10.3.255.1/24",
        internal: ["192.168.3.1"],
        external: ["203.0.113.21"],
      }),
    ],
  };
  const carriesAddress = (input: Parameters<typeof pair>[0], source: string, prefix: string) => {
    const { peers, problems } = pair(input, source, "b");
    return [peersOf({ peers, problems })[0]?.allowedIPs.includes(prefix), ...reasonsOf(problems)];
  };

  it("is rejected inside another member's networks", () => {
    assert.deepEqual(carriesAddress(planInput({ a: claiming("10.3.7.7"), b: B, c: C }), "a", "10.3.7.7/32"), [
      false,
      "AddressNotAllowed",
    ]);
  });

  it("is rejected if the target's nodes, pods or API server use it", () => {
    const b = {
      ...B,
      apiServer: [address("198.51.100.77")],
      nodes: [node(B1), node({ ...B1, name: "b2", key: key(12), pods: ["172.30.1.0/24"] })],
    };
    for (const taken of ["192.168.2.1", "203.0.113.11", "172.30.1.9", "198.51.100.77"]) {
      assert.deepEqual(
        carriesAddress(planInput({ a: claiming(taken), b }), "a", `${taken}/32`),
        [false, "NetworkInTarget"],
        taken,
      );
    }
  });

  it("is rejected if it is the target's tunnel address, even one that the target does not declare", () => {
    const sameTunnel = { wireguardIP: "10.4.0.1/16" };
    const a = { networks: ["10.1.0.0/16", "10.4.0.0/16"], nodes: [node({ ...A1, ...sameTunnel })] };
    const b = { networks: ["10.2.0.0/16"], nodes: [node({ ...B1, ...sameTunnel })] };
    const { peers, problems } = pair(planInput({ a, b }), "a", "b");
    assert.ok(!peersOf({ peers, problems })[0]?.allowedIPs.includes("10.4.0.1/32"));
    assert.deepEqual(reasonsOf(problems), ["NetworkInTarget"]);
  });

  it("is rejected in the controller's cluster if it is the API server of a cluster other than the source", () => {
    const servers = (id: string) => new Map([["198.51.100.77/32", [`kilo/${id}/kubeconfig`]]]);
    const found = (id: string) =>
      carriesAddress(
        planInput({ a: claiming("198.51.100.77"), b: { ...B, servers: servers(id) } }),
        "a",
        "198.51.100.77/32",
      );
    assert.deepEqual(found("c"), [false, "NetworkInTarget"]);
    assert.deepEqual(found("a"), [true]);
  });

  it("goes to its current holder if two clusters claim it, or else to the first by name", () => {
    const c = {
      ...C,
      nodes: [
        node({
          ...B1,
          name: "c1",
          key: key(21),
          pods: ["10.3.1.0/24"],
          wireguardIP: "10.3.255.1/24",
          internal: ["192.168.1.1"],
          external: ["203.0.113.21"],
        }),
      ],
    };
    const clusters = { a: A, b: B, c };
    assert.deepEqual(carriesAddress(planInput(clusters), "a", "192.168.1.1/32"), [true]);
    assert.deepEqual(carriesAddress(planInput(clusters), "c", "192.168.1.1/32"), [false, "DuplicateNetwork"]);
    const held = planInput(clusters, {
      holderOf: (target, prefix) =>
        target === idOf("b") && prefix === "192.168.1.1/32" ? { mesh: "kilo/mesh", source: "c" } : undefined,
    });
    assert.deepEqual(carriesAddress(held, "a", "192.168.1.1/32"), [false, "DuplicateNetwork"]);
    assert.deepEqual(carriesAddress(held, "c", "192.168.1.1/32"), [true]);
  });

  it("is rejected if it is another cluster's endpoint", () => {
    const input = planInput({ a: claiming("203.0.113.21"), b: B, c: C });
    assert.deepEqual(carriesAddress(input, "a", "203.0.113.21/32"), [false, "EndpointInNetwork"]);
  });

  it("is always rejected with strictNetworks", () => {
    const input = planInput({ a: A, b: B }, { strictNetworks: true });
    assert.deepEqual(carriesAddress(input, "a", "192.168.1.1/32"), [false]);
    assert.deepEqual(reasonsOf(planClusters(input).meshes.get("kilo/mesh")?.members[0]?.warnings ?? []), [
      "AddressNotAllowed",
    ]);
  });
});

describe("a duplicate key", () => {
  const c: ClusterOptions = {
    networks: ["10.3.0.0/16"],
    nodes: [
      node({
        ...B1,
        name: "c1",
        key: key(1),
        pods: ["10.3.1.0/24"],
        wireguardIP: "10.3.255.1/24",
        internal: ["192.168.3.1"],
        external: ["203.0.113.21"],
      }),
    ],
  };
  const gets = (input: Parameters<typeof pair>[0], source: string) => {
    const { peers, problems } = pair(input, source, "b");
    return [peers.size, ...reasonsOf(problems)];
  };

  it("stays with an unmanaged Peer, unless the managed Peer already has it", () => {
    const b = { ...B, foreignKeys: new Map([[key(1), "laptop"]]) };
    assert.deepEqual(gets(planInput({ a: A, b }), "a"), [0, "Conflict"]);
    const later = { ...B, sharedKeys: new Map([[key(1), "zoe"]]) };
    assert.deepEqual(gets(planInput({ a: A, b: later }), "a"), [1, "Conflict"]);
  });

  it("of two source clusters goes to its current holder, or else to the first by name", () => {
    const clusters = { a: A, b: B, c };
    assert.deepEqual(
      [gets(planInput(clusters), "a"), gets(planInput(clusters), "c")],
      [[1], [0, "DuplicateKey"]],
    );
    // `a` already has a Peer in the target with another key. That does not entitle it to this key.
    const holderOf = (_: string, text: string) =>
      text === "10.1.255.1/32"
        ? { mesh: "kilo/mesh", source: "a" }
        : text === key(1)
          ? { mesh: "kilo/mesh", source: "c" }
          : undefined;
    const held = planInput(clusters, { holderOf });
    assert.deepEqual([gets(held, "a"), gets(held, "c")], [[0, "DuplicateKey"], [1]]);
  });

  it("is rejected if a node of the target has it", () => {
    assert.deepEqual(gets(planInput({ a: A, b: { ...B, nodes: [node({ ...B1, key: key(1) })] } }), "a"), [
      0,
      "DuplicateKey",
    ]);
  });
});
