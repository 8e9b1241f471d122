/** Nodes without a configured endpoint, such as those behind NAT or an IPv6 firewall. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { A, A1, B, B1, key, node, pair, peersOf, planInput, reasonsOf } from "../plan.test-kit.ts";

const AT_HOME = node({
  name: "h",
  key: key(1),
  wireguardIP: "10.4.0.1/16",
  internal: ["192.168.1.11", "2001:db8:2::11"],
});

describe("a roaming node", () => {
  it("does not have its public address routed through the tunnel", () => {
    const input = planInput({
      home: { networks: ["10.244.0.0/16", "10.4.0.0/16"], nodes: [AT_HOME] },
      other: { networks: ["10.5.0.0/16"] },
    });
    const plan = pair(input, "home", "other");
    assert.deepEqual(peersOf(plan)[0]?.allowedIPs.toSorted(), [
      "10.244.1.0/24",
      "10.4.0.1/32",
      "192.168.1.11/32",
    ]);
    assert.deepEqual(reasonsOf(plan.problems), ["EndpointInNetwork"]);
  });

  it("does not get a discovered endpoint that another Peer of its cluster carries", () => {
    const gateway = node({
      ...A1,
      external: [],
      internal: ["203.0.113.2"],
      annotations: { "clustermesh-endpoint": "198.51.100.9:51820" },
    });
    const behind = node({
      ...A1,
      name: "a2",
      key: key(2),
      pods: ["10.1.2.0/24"],
      wireguardIP: "10.1.255.2/24",
      internal: ["192.168.1.2"],
      external: [],
    });
    const discovered = JSON.stringify({ [key(2)]: { IP: "203.0.113.2", Port: 1024, Zone: "" } });
    const listener = node({ ...B1, annotations: { "discovered-endpoints": discovered } });
    const input = planInput({ a: { ...A, nodes: [gateway, behind] }, b: { ...B, nodes: [listener] } });
    const [first, second] = peersOf(pair(input, "a", "b"));
    assert.ok(first?.allowedIPs.includes("203.0.113.2/32"));
    assert.equal(second?.endpoint, undefined);
  });

  it("gets its public address as the endpoint once the target discovers it", () => {
    const discovered = JSON.stringify({ [key(1)]: { IP: "2001:db8:2::11", Port: 51820, Zone: "" } });
    const listener = node({
      name: "o",
      key: key(2),
      pods: ["10.5.1.0/24"],
      annotations: { "discovered-endpoints": discovered },
    });
    const input = planInput({
      home: { networks: ["10.244.0.0/16", "10.4.0.0/16"], nodes: [AT_HOME] },
      other: { networks: ["10.5.0.0/16"], nodes: [listener] },
    });
    assert.equal(peersOf(pair(input, "home", "other"))[0]?.endpoint, "2001:db8:2::11:51820");
  });
});

describe("two clusters whose nodes have no ExternalIP", () => {
  const without = (options: typeof A1, endpoint: string) => {
    return node({ ...options, external: [], annotations: { endpoint } });
  };

  it("connect through the public addresses that their agents announce, outside the tunnel", () => {
    const a = { ...A, nodes: [without({ ...A1, internal: ["203.0.113.1"] }, "203.0.113.1:51820")] };
    const b = { ...B, nodes: [without(B1, "192.168.2.1:51820")] };
    const plan = pair(planInput({ a, b }), "a", "b");
    const [peer] = peersOf(plan);
    assert.equal(peer?.endpoint, "203.0.113.1:51820");
    assert.equal(peer?.keepalive, 25, "the node may be behind a firewall");
    assert.equal(peer?.allowedIPs.includes("203.0.113.1/32"), false);
    assert.deepEqual(
      [plan.hasNoEndpoints, pair(planInput({ a, b }), "b", "a").hasNoEndpoints],
      [undefined, undefined],
    );
  });

  it("prefer a discovered endpoint to the announced one", () => {
    const discovered = (IP: string) => JSON.stringify({ [key(1)]: { IP, Port: 51820, Zone: "" } });
    const endpointAfter = (IP: string) => {
      const listener = node({ ...B1, external: [], annotations: { "discovered-endpoints": discovered(IP) } });
      const a = { ...A, nodes: [without(A1, "203.0.113.1:51820")] };
      return peersOf(pair(planInput({ a, b: { ...B, nodes: [listener] } }), "a", "b"))[0]?.endpoint;
    };
    assert.equal(endpointAfter("203.0.113.1"), "203.0.113.1:51820");
    assert.equal(endpointAfter("198.51.100.7"), "198.51.100.7:51820");
  });

  it("connect by their InternalIPs if neither has a public address", () => {
    const a = { ...A, nodes: [without(A1, "192.168.1.1:51820")] };
    const b = { ...B, nodes: [without(B1, "192.168.2.1:51820")] };
    const plan = pair(planInput({ a, b }), "a", "b");
    const [peer] = peersOf(plan);
    assert.deepEqual([peer?.endpoint, plan.hasNoEndpoints], ["192.168.1.1:51820", undefined]);
    assert.equal(peer?.allowedIPs.includes("192.168.1.1/32"), false);
    assert.equal(peersOf(pair(planInput({ a, b: B }), "a", "b"))[0]?.endpoint, undefined);
  });

  it("report that they cannot connect if they use the same private address", () => {
    const a = { ...A, nodes: [without(A1, "192.168.1.1:51820")] };
    const b = { ...B, nodes: [without({ ...B1, internal: ["192.168.1.1"] }, "192.168.1.1:51820")] };
    for (const [source, target] of [["a", "b"] as const, ["b", "a"] as const]) {
      const plan = pair(planInput({ a, b }), source, target);
      assert.deepEqual(
        [plan.peers.size, plan.hasNoEndpoints, ...reasonsOf(plan.problems)],
        [1, true, "NetworkInTarget", "NodeNoEndpoint"],
      );
    }
  });
});
