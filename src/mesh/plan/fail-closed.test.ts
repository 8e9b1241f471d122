/** Pod traffic to other locations never leaves unencrypted, whatever is down. */
import assert from "node:assert/strict";
import test from "node:test";
import { readAcceptance } from "../facts/acceptance.ts";
import {
  address,
  K2,
  K3,
  laptopPeer,
  learned,
  NOW,
  node,
  peer,
  twoLocations,
  twoLocationsWithNat,
} from "../fixtures.test-kit.ts";
import { CLUSTERMESH_LABELS } from "../names.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import { plan, routes, set, unreachable } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

test("the subnet and the prefixes of all Peers and nodes get unreachable routes, ready or not", () => {
  const nodes = twoLocations({ b1: { lastSeen: NOW - 3600 } });
  const peers = [laptopPeer(), peer("bad", { allowedIPs: ["10.6.0.0/24"] })];
  assert.deepEqual(unreachable(plan("a1", { nodes, peers })), [
    "10.4.0.0/16",
    "10.5.0.1/32",
    "10.6.0.0/24",
    "10.244.0.0/24",
    "10.244.1.0/24",
    "10.244.2.0/24",
  ]);
});

test("a rule that both the routes and the guard need is planned once", () => {
  const at = { location: "a", endpoint: "203.0.113.1:51820" };
  const nodes = [
    node({ ...at, name: "a0", key: K2, internalIP: "10.0.0.1/24" }),
    node({ ...at, name: "a1", key: K2, internalIP: "10.0.0.2/24", podCIDR: "0.0.0.0/0" }),
    node({ ...at, name: "a2", key: K3, internalIP: "203.0.113.1/32", podCIDR: "10.244.0.0/24" }),
  ];
  const options = { encapsulate: "crosssubnet", local: true, routeInternalIP: false } as const;
  const { rules } = plan("a2", { nodes, options, own: { addresses: [address("10.0.0.2")] } }).state;
  assert.equal(rules.filter(({ from, to }) => from !== undefined && to?.text === "10.0.0.2/32").length, 1);
});

test("a host's own pod CIDR gets an unreachable route", () => {
  for (const local of [true, false])
    assert.ok(unreachable(plan("b1", { options: { local } })).includes("10.244.2.0/24"));
});

test("with --local=false, the pod CIDRs of neighbours get no unreachable route", () => {
  assert.deepEqual(unreachable(plan("a1", { options: { local: false } })), [
    "10.4.0.0/16",
    "10.244.0.0/24",
    "10.244.2.0/24",
  ]);
});

test("a Peer with a default route does not displace allowed-location-ips", () => {
  const nodes = twoLocations({ b1: { annotations: { "allowed-location-ips": "192.168.50.0/24" } } });
  const planned = plan("a1", { nodes, peers: [laptopPeer({ allowedIPs: ["0.0.0.0/0"] })] });
  assert.ok(
    routes(planned).some((route) => route.startsWith("192.168.50.0/24 ")),
    routes(planned).join("\n"),
  );
});

test("a Peer's prefix that contains node addresses gets no unreachable route", () => {
  const peers = [laptopPeer({ allowedIPs: ["10.0.0.0/8", "203.0.113.0/24"] })];
  assert.deepEqual(unreachable(plan("a1", { peers })), [
    "10.4.0.0/16",
    "10.244.0.0/24",
    "10.244.1.0/24",
    "10.244.2.0/24",
  ]);
});

test("a rejected ClusterMesh prefix is not blocked, so another cluster cannot cut off arbitrary addresses", () => {
  const { acceptance: accepts } = readAcceptance({ b: "10.2.0.0/16" });
  const labels = { [CLUSTERMESH_LABELS.mesh]: "m", [CLUSTERMESH_LABELS.source]: "b" };
  const claiming = {
    ...laptopPeer({ allowedIPs: ["10.2.1.0/24", "172.31.0.0/16"] }),
    metadata: { name: "p", labels },
  };
  const blocked = ["10.2.1.0/24", "10.4.0.0/16", "10.244.0.0/24", "10.244.1.0/24", "10.244.2.0/24"];
  assert.deepEqual(unreachable(plan("a1", { peers: [claiming], accepts })), blocked);
});

test("a bad annotation on one node unblocks neither the subnet nor pod CIDRs", () => {
  const blocked = ["10.4.0.0/16", "10.244.0.0/24", "10.244.1.0/24", "10.244.2.0/24"];
  for (const bad of ["10.4.0.99", "10.244.1.7", "10.244.2.1"]) {
    const asEndpoint = twoLocations({ b1: { annotations: { "force-endpoint": `${bad}:51820` } } });
    const asInternalIP = twoLocations({ b1: { annotations: { "force-internal-ip": `${bad}/24` } } });
    assert.deepEqual(unreachable(plan("a1", { nodes: asEndpoint })), blocked, `endpoint ${bad}`);
    assert.deepEqual(unreachable(plan("a1", { nodes: asInternalIP })), blocked, `internal IP ${bad}`);
  }
});

test("a Peer that duplicates a pod CIDR does not unblock it", () => {
  const nodes = twoLocations({ b1: { annotations: { "force-internal-ip": "10.244.2.1/24" } } });
  const peers = [laptopPeer({ allowedIPs: ["10.244.2.0/24"] })];
  assert.ok(unreachable(plan("a1", { nodes, peers })).includes("10.244.2.0/24"));
});

/** The node addresses that may be forwarded to only through the mesh. */
const internalIPs = (planned: Plan) => set(planned, "remote_internal").filter((text) => text.endsWith("/32"));

test("the firewall also restricts the subnet and remote pod CIDRs, in case the routes are deleted", () => {
  assert.deepEqual(set(plan("a1"), "remote_internal"), ["10.0.2.1/32", "10.4.0.0/16", "10.244.2.0/24"]);
  const flat = plan("a1", { options: { granularity: "full", local: false } });
  assert.ok(!set(flat, "remote_internal").includes("10.244.1.0/24"), "another CNI routes this one");
});

test("a routed Peer prefix that contains nodes is restricted to the mesh link, in case that link disappears", () => {
  const peers = [laptopPeer({ allowedIPs: ["203.0.112.0/20", "192.168.0.0/16"] })];
  const nodes = twoLocations({ b1: { endpoint: "192.0.2.1:51820", internalIP: "192.168.7.1/24" } });
  const planned = plan("a1", { nodes, peers });
  assert.ok(!unreachable(planned).includes("192.168.0.0/16"), "the host itself may need it");
  assert.ok(routes(planned).some((route) => route.startsWith("192.168.0.0/16 ")));
  assert.ok(set(planned, "remote_internal").includes("192.168.0.0/16"));
});

test("a leader also blocks its pods in the policy table, in case the firewall is flushed", () => {
  const endpoint = { dnsOrIP: { ip: "192.0.2.9" }, port: 1 };
  const { state } = plan("a1", { peers: [laptopPeer({ allowedIPs: ["192.0.2.0/24"], endpoint })] });
  const rules = state.rules.map(({ from, to, table }) => `${from?.text} ${to?.text} ${table}`);
  assert.deepEqual(rules, ["10.244.0.0/24 192.0.2.0/24 1107"]);
});

test("a stale node's internal IP is restricted, but an internal IP that is also an endpoint is not", () => {
  assert.deepEqual(internalIPs(plan("a1", { nodes: twoLocations({ b1: { lastSeen: NOW - 3600 } }) })), [
    "10.0.2.1/32",
  ]);
  const direct = twoLocations({ b1: { internalIP: "203.0.113.1/32" } });
  assert.deepEqual(internalIPs(plan("a1", { nodes: direct })), []);
  assert.ok(!set(plan("a1", { nodes: direct }), "keep_source").includes("203.0.113.1/32"));
});

test("the internal IP of a stale node behind NAT is restricted although it is the announced endpoint", () => {
  const nodes = twoLocationsWithNat({ b1: { internalIP: "192.168.1.5/24", lastSeen: NOW - 3600 } });
  assert.deepEqual(internalIPs(plan("a1", { nodes })), ["192.168.1.5/32"]);
});

test("the internal IP of a node behind NAT is restricted before and after its endpoint is discovered", () => {
  const nodes = twoLocationsWithNat({ b1: { internalIP: "192.168.1.5/24" } });
  assert.deepEqual(internalIPs(plan("a1", { nodes })), ["192.168.1.5/32"]);
  const discovered = { learned: [learned(K3, "198.51.100.7:51820", 5)] };
  assert.deepEqual(internalIPs(plan("a1", { nodes, own: discovered })), ["192.168.1.5/32"]);
});

test("an internal IP that is a node's learned endpoint is not restricted", () => {
  const nodes = twoLocationsWithNat({ b1: { endpoint: "192.0.2.5:1", internalIP: "192.168.1.5/24" } });
  const own = { learned: [learned(K3, "192.168.1.5:7", 5)] };
  assert.deepEqual(internalIPs(plan("a1", { nodes, own })), []);
  assert.deepEqual(internalIPs(plan("a1", { nodes })), ["192.168.1.5/32"]);
});

test("a stale node's internal IP is blocked on every link, unless it is the API server's address", () => {
  const dead = twoLocations({ b1: { lastSeen: NOW - 3600 } });
  for (const host of ["a1", "a2"])
    assert.deepEqual(set(plan(host, { nodes: dead }), "absent_internal"), ["10.0.2.1/32"]);
  assert.deepEqual(set(plan("a2"), "absent_internal"), []);
  const apiServer = [address("10.0.2.1")];
  assert.deepEqual(set(plan("a2", { nodes: dead, own: { apiServer } }), "absent_internal"), []);
});

test("a stale node inside an allowed-location-ip or a Peer's prefix stays reachable through the mesh", () => {
  const site = { annotations: { "allowed-location-ips": "10.0.2.0/24" } };
  const dead = node({ name: "b2", location: "B", internalIP: "10.0.2.9/24", key: K2, lastSeen: NOW - 3600 });
  const wide = [laptopPeer({ allowedIPs: ["10.0.2.0/24"] })];
  for (const host of ["a1", "a2"]) {
    const blocked = (nodes: NodeObject[], peers: PeerObject[]) =>
      set(plan(host, { nodes, peers }), "absent_internal");
    assert.deepEqual(blocked([...twoLocations({ b1: site }), dead], []), []);
    assert.deepEqual(blocked([...twoLocations(), dead], wide), []);
    assert.deepEqual(blocked([...twoLocations(), dead], []), ["10.0.2.9/32"], "no route covers it");
  }
});

test("a follower restricts forwarding to the link that leads to its leader", () => {
  assert.equal(plan("a2").state.firewall?.remoteInternalLink, "private");
  assert.equal(
    plan("a2", { options: { encapsulate: "always" } }).state.firewall?.remoteInternalLink,
    "tunnel",
  );
  assert.deepEqual(internalIPs(plan("a2")), ["10.0.2.1/32"]);
});

test("a stale follower's internal IP is blocked although it announces it as its endpoint", () => {
  const sketch = {
    name: "b2",
    location: "B",
    internalIP: "10.0.2.9/24",
    endpoint: "10.0.2.9:51820",
    key: K2,
  };
  const follower = node({ ...sketch, lastSeen: NOW - 3600 });
  const absent = (nodes: NodeObject[]) => set(plan("a2", { nodes }), "absent_internal");
  assert.deepEqual(absent([...twoLocations(), follower]), ["10.0.2.9/32"]);
  const siteDown = twoLocations({ b1: { lastSeen: NOW - 3600 } });
  assert.deepEqual(absent([...siteDown, follower]), ["10.0.2.1/32", "10.0.2.9/32"]);
  const alone = twoLocations({ b1: { endpoint: "10.0.2.1:51820", lastSeen: NOW - 3600 } });
  assert.deepEqual(absent(alone), [], "a leader is reached at its endpoint");
});

test("the firewall also restricts Peers' addresses and networks, and joined clusters", () => {
  const labels = { [CLUSTERMESH_LABELS.mesh]: "m" };
  const joined = {
    ...peer("p", { publicKey: K2, allowedIPs: ["10.2.1.0/24"] }),
    metadata: { name: "p", labels },
  };
  const nodes = twoLocations().filter(({ metadata }) => metadata.name !== "a2");
  const peers = [laptopPeer({ allowedIPs: ["10.5.0.1/32", "192.168.9.0/24"] }), joined];
  assert.deepEqual(set(plan("a1", { nodes, peers }), "remote_internal"), [
    "10.0.2.1/32",
    "10.2.1.0/24",
    "10.4.0.0/16",
    "10.5.0.1/32",
    "10.244.2.0/24",
    "192.168.9.0/24",
  ]);
});
