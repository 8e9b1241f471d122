import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { containsAddress } from "../../ip/index.ts";
import {
  address,
  K3,
  key,
  laptopPeer,
  learned,
  NOW,
  type NodeSketch,
  node,
  twoLocations,
} from "../fixtures.test-kit.ts";
import { allowedIPs, endpointOf, plan, problems, routes, set } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

const STALE = { lastSeen: NOW - 3600 };
const STALE_LEADER = { ...STALE, annotations: { "wireguard-ip": "10.4.0.7/16" } };

const B2: NodeSketch = {
  name: "b2",
  location: "B",
  endpoint: "203.0.113.2:51820",
  internalIP: "10.0.2.2/24",
  podCIDR: "10.244.3.0/24",
  key: key(4),
};

describe("a stale leader without a live neighbour", () => {
  const nodes = twoLocations({ b1: STALE_LEADER });

  for (const granularity of ["location", "cross", "full"] as const) {
    it(`keeps its tunnel and routes with granularity ${granularity}, and is reported`, () => {
      const planned = plan("a1", { nodes, options: { granularity } });
      assert.deepEqual(allowedIPs(planned)[K3], ["10.0.2.1/32", "10.4.0.7/32", "10.244.2.0/24"]);
      assert.ok(routes(planned).includes("10.0.2.1/32 via 10.4.0.7 mesh src 10.0.1.1"));
      assert.ok(problems(planned).includes("Node b1: node-stale"));
      assert.equal(planned.counts.nodes, 2);
    });
  }

  for (const [what, annotations] of Object.entries({
    none: {},
    "a live node's": { "wireguard-ip": "10.4.0.1/16" },
  })) {
    it(`keeps them if it has claimed the location and its tunnel address is ${what}`, () => {
      const a1 = { annotations: { "wireguard-ip": "10.4.0.1/16" } };
      const claims = new Map([["b1", 1]]);
      const planned = plan("a1", { nodes: twoLocations({ a1, b1: { ...STALE, annotations } }), claims });
      assert.deepEqual(allowedIPs(planned)[K3], ["10.0.2.1/32", "10.4.0.2/32", "10.244.2.0/24"]);
      assert.ok(routes(planned).includes("10.0.2.1/32 via 10.4.0.2 mesh src 10.0.1.1"));
    });
  }

  it("is reached by a follower through its leader", () => {
    assert.ok(routes(plan("a2", { nodes })).includes("10.0.2.1/32 via 10.0.1.1 private"));
  });

  it("keeps the endpoint from which it was last heard", () => {
    const own = { learned: [learned(K3, "192.0.2.9:4000", 3600)], endpointProgress: new Map() };
    assert.equal(endpointOf(plan("a1", { nodes, own }), K3), "192.0.2.9:4000");
  });

  it("is the gateway that claimed the location last", () => {
    const claims = new Map([["b2", 1]]);
    const planned = plan("a1", { nodes: [...nodes, node({ ...B2, ...STALE })], claims });
    assert.deepEqual(allowedIPs(planned), {
      [K3]: [],
      [key(4)]: ["10.0.2.1/32", "10.0.2.2/32", "10.4.0.7/32", "10.244.3.0/24"],
    });
  });

  it("is dropped while a Kilo agent is in the mesh", () => {
    const mixed = twoLocations({ b1: STALE_LEADER, a2: { kilo: true } });
    assert.deepEqual(allowedIPs(plan("a1", { nodes: mixed })), {});
  });
});

describe("a stale follower", () => {
  const nodes = [...twoLocations(), node({ ...B2, ...STALE })];

  it("keeps its internal IP, but not its pod CIDR", () => {
    const expected = ["10.0.2.1/32", "10.0.2.2/32", "10.4.0.2/32", "10.244.2.0/24"];
    assert.deepEqual(allowedIPs(plan("a1", { nodes })), { [K3]: expected });
  });

  it("gets packets from the tunnel by IPIP, and none of local pods", () => {
    const { rules } = plan("b1", { nodes, options: { encapsulate: "always" } }).state;
    const toFollower = rules.filter(({ to }) => to?.text === "10.0.2.2/32");
    assert.deepEqual(
      toFollower.map(({ from, inputLink }) => [from, inputLink]),
      [[undefined, "mesh"]],
    );
  });

  it("is blocked for the Peers of another location's leader, like for its pods", () => {
    const { rules } = plan("a1", { nodes, peers: [laptopPeer()] }).state;
    assert.deepEqual(
      rules
        .filter(({ to }) => to?.text === "10.0.2.2/32")
        .map(({ from, inputLink }) => from?.text ?? inputLink),
      ["10.244.0.0/24", "mesh"],
    );
  });

  it("sees its leader's address instead of a Peer's, which it would answer by its default route", () => {
    const keepsSource = (b2: Partial<NodeSketch>) => {
      const mesh = { nodes: [...twoLocations(), node({ ...B2, ...b2 })], peers: [laptopPeer()] };
      const { firewall } = plan("b1", { ...mesh, options: { encapsulate: "never" } }).state;
      return firewall?.sets.keep_source.some((each) => containsAddress(each, address("10.0.2.2")));
    };
    assert.deepEqual([keepsSource({}), keepsSource(STALE)], [true, false]);
  });

  it("does not hold up the VXLAN trial of its neighbours", () => {
    const version = "test+level3+vxlan-probes+vxlan-trial";
    const dualStack = (index: number) => ({ version, podCIDRs: [`fd00:42:0:${index}::/64`] });
    const probed = (b2: Partial<NodeSketch>) => {
      const nodes = [...twoLocations({ b1: dualStack(2) }), node({ ...B2, ...dualStack(3), ...b2 })];
      return plan("b1", { nodes, options: { encapsulate: "always" } }).vxlanTrial?.probes.map(
        ({ node }) => node,
      );
    };
    assert.deepEqual([probed({}), probed(STALE)], [["b2"], []]);
  });

  it("is blocked for forwarded packets while the host reaches it outside the mesh", () => {
    const detours = new Map([["b2", { bypassesMesh: true, usesOwnTunnel: false }]]);
    for (const host of ["a1", "a2"]) {
      const planned = plan(host, { nodes, own: { detours } });
      assert.ok(!routes(planned).some((route) => route.startsWith("10.0.2.2/")));
      assert.deepEqual(set(planned, "absent_internal"), ["10.0.2.2/32"]);
    }
  });
});

describe("a stale node takes nothing from a live object, although it is older", () => {
  const peers = [laptopPeer()];
  const other: NodeSketch = { ...B2, ...STALE_LEADER, name: "old", location: "C" };
  const conflicts: Record<string, Partial<NodeSketch>> = {
    "a key": { key: K3 },
    "a Peer's key": { key: key(80) },
    "an internal IP": { internalIP: "10.0.2.1/24" },
    "a neighbour's internal IP": { internalIP: "10.0.1.2/24", location: "A" },
    "a Peer's address": { internalIP: "10.5.0.1/24" },
    "a pod's address": { internalIP: "10.244.2.9/24" },
    "a pod CIDR": { podCIDR: "10.244.2.0/24" },
    "a part of a pod CIDR": { podCIDR: "10.244.2.128/25" },
    "a range around a pod CIDR": { podCIDR: "10.244.0.0/16" },
    "an endpoint, by its internal IP": { internalIP: "203.0.113.1/24" },
    "an internal IP, by its endpoint": { endpoint: "10.0.2.1:51820" },
    "a tunnel address": { annotations: { "wireguard-ip": "10.4.0.2/16" } },
    "the lead": { location: "B", annotations: { leader: "true" } },
  };

  for (const [what, sketch] of Object.entries(conflicts)) {
    it(`not ${what}`, () => {
      const live = twoLocations({
        a1: { annotations: { "wireguard-ip": "10.4.0.1/16" } },
        b1: { annotations: { "wireguard-ip": "10.4.0.2/16" } },
      });
      const { metadata, spec } = node({ ...other, ...sketch });
      const old = { metadata: { ...metadata, creationTimestamp: "2020-01-01T00:00:00Z" }, spec };
      for (const host of ["a1", "a2"]) {
        const planned = new Set(forwarding(plan(host, { nodes: [old, ...live], peers })));
        const lost = forwarding(plan(host, { nodes: live, peers })).filter((line) => !planned.has(line));
        assert.deepEqual(lost, []);
        assert.ok(![...planned].some((line) => /10\.244\.2\.(9|128)\//.test(line)));
      }
    });
  }
});

function forwarding(planned: Plan): string[] {
  const owners = Object.entries(allowedIPs(planned));
  return [...routes(planned), ...owners.flatMap(([owner, all]) => all.map((each) => `${each} ${owner}`))];
}
