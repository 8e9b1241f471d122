/** Plans for nodes and Peers behind NAT, with DNS endpoints, or with forced or missing addresses. */
import assert from "node:assert/strict";
import test from "node:test";
import {
  address,
  K1,
  K2,
  K3,
  KP,
  key,
  laptopPeer,
  learned,
  node,
  planInput,
  twoLocations,
  twoLocationsWithNat,
} from "../fixtures.test-kit.ts";
import { planPeer } from "./external-peer.ts";
import { allowedIPs, endpointOf, plan, problems, routes } from "./plan.test-kit.ts";

const published = (publicKey: string, ip: string, port: number) => {
  return {
    annotations: {
      "discovered-endpoints": JSON.stringify({ [publicKey]: { IP: ip, Port: port, Zone: "" } }),
    },
  };
};

test("a node behind NAT is reached at its learned endpoint instead of its announced one", () => {
  const own = { learned: [learned(K3, "203.0.113.9:40001", 5)] };
  assert.equal(endpointOf(plan("a1", { nodes: twoLocationsWithNat(), own }), K3), "203.0.113.9:40001");
});

test("two nodes behind NAT get each other's endpoint from a public node", () => {
  const c = {
    name: "c1",
    location: "C",
    endpoint: "192.168.1.7:51820",
    keepalive: 10,
    podCIDR: "10.244.3.0/24",
    key: key(7),
  };
  const d = { ...c, name: "d1", location: "D", podCIDR: "10.244.4.0/24", key: key(8) };
  const discovered = { [c.key]: { IP: "198.18.0.3", Port: 4003 }, [d.key]: { IP: "198.18.0.4", Port: 4004 } };
  const nodes = [
    ...twoLocations({ a1: { annotations: { "discovered-endpoints": JSON.stringify(discovered) } } }),
    node(c),
    node(d),
  ];
  assert.equal(endpointOf(plan("c1", { nodes }), d.key), "198.18.0.4:4004");
  assert.equal(endpointOf(plan("d1", { nodes }), c.key), "198.18.0.3:4003");
});

test("a recreated device uses the last learned endpoint of a Peer that has none", () => {
  const own = { learned: [learned(KP, "198.18.0.7:4007", 4000)] };
  for (const persistentKeepalive of [0, 10]) {
    const planned = plan("a1", { peers: [laptopPeer({ persistentKeepalive })], own });
    assert.equal(endpointOf(planned, KP), "198.18.0.7:4007", `keepalive ${persistentKeepalive}`);
  }
});

test("a node behind NAT gets a route for its internal IP but not for its learned endpoint", () => {
  const nodes = twoLocationsWithNat({ b1: { internalIP: "192.168.1.5/24" } });
  const own = { learned: [learned(K3, "198.18.0.9:4009", 5)] };
  const onA1 = plan("a1", { nodes, own });
  assert.ok(routes(onA1).includes("192.168.1.5/32 via 10.4.0.2 mesh src 10.0.1.1"));
  assert.ok(routes(onA1).every((route) => !route.startsWith("198.18.0.9")));
});

test("an internal IP that is also the endpoint is not routed into the tunnel, even on followers", () => {
  const nodes = twoLocations({ b1: { internalIP: "203.0.113.1/32" } });
  for (const host of ["a1", "a2"]) {
    const planned = plan(host, { nodes });
    assert.ok(
      routes(planned).every((route) => !route.startsWith("203.0.113.1/32")),
      host,
    );
    assert.deepEqual(planned.problems, []);
  }
  assert.ok(allowedIPs(plan("a1", { nodes }))[K3]?.includes("203.0.113.1/32"), "allowed IPs match Kilo's");
});

test("a leader is flagged for asymmetric paths when its followers reach a remote leader directly", () => {
  const seesHalves = (host: string, nodes: ReturnType<typeof twoLocations>) =>
    plan(host, { nodes }).state.firewall?.seesHalves;
  const oneAddress = twoLocations({ b1: { internalIP: "203.0.113.1/32" } });
  assert.equal(seesHalves("a1", oneAddress), true);
  assert.equal(seesHalves("a2", oneAddress), undefined, "a2 is a follower");
  assert.equal(seesHalves("b1", oneAddress), undefined, "b1 has no followers");
  assert.equal(seesHalves("a1", twoLocations()), undefined, "b1's endpoint is not its internal IP");
});

test("an external Peer's configuration uses the discovered endpoint", () => {
  const nodes = twoLocationsWithNat({ a1: published(K3, "198.18.0.9", 4009) });
  const laptop = planPeer(planInput("a1", { nodes, peers: [laptopPeer()] }), "lap");
  const b1 = laptop?.peers.find(({ publicKey }) => publicKey === K3);
  assert.equal(b1?.endpoint?.address.text, "198.18.0.9");
  assert.equal(b1.endpoint.port, 4009);
});

test("a node that declares no endpoint is ready, but is passed over as leader", () => {
  const nodes = twoLocations({ b1: { keepalive: 10, annotations: { "force-endpoint": "-" } } });
  const onA1 = plan("a1", { nodes });
  assert.deepEqual(onA1.counts, { nodes: 3, peers: 0 });
  assert.equal(endpointOf(onA1, K3), undefined);
  const a1 = twoLocations({ a1: { annotations: { "force-endpoint": "", leader: "true" } } });
  assert.equal(plan("a2", { nodes: a1 }).leader, true);
});

test("a mixed mesh ignores force-endpoint=- and uses the announced endpoint", () => {
  const nodes = twoLocations({ b1: { annotations: { "force-endpoint": "-" } }, a2: { kilo: true } });
  const mixed = plan("a1", { nodes });
  assert.equal(mixed.mode, "kilo");
  assert.equal(endpointOf(mixed, K3), "203.0.113.1:51820");
  assert.deepEqual(problems(mixed), ["Node b1: annotation-invalid"]);
});

test("an endpoint that two nodes announce is reported on both", () => {
  const nodes = twoLocations({ b1: { annotations: { "force-endpoint": "198.51.100.1:51820" } } });
  assert.deepEqual(problems(plan("a2", { nodes })), ["Node a1: endpoint-shared", "Node b1: endpoint-shared"]);
});

test("an endpoint follows its DNS name, and an unresolved name affects no other peer", () => {
  const peers = [laptopPeer({ endpoint: { dnsOrIP: { dns: "home.example" }, port: 51820 } })];
  const at = (answer?: string) =>
    plan("a1", { peers, resolve: () => (answer === undefined ? undefined : [address(answer)]) });
  assert.equal(endpointOf(at("198.18.1.1"), KP), "198.18.1.1:51820");
  assert.equal(endpointOf(at("198.18.1.2"), KP), "198.18.1.2:51820");
  const waiting = at();
  assert.equal(endpointOf(waiting, KP), undefined);
  assert.equal(endpointOf(waiting, K3), "203.0.113.1:51820");
  assert.deepEqual(waiting.unresolved, [{ name: "home.example", owner: { kind: "Peer", name: "lap" } }]);
  assert.deepEqual(problems(waiting), ["Peer lap: name-unresolved"]);
});

test("a mixed mesh reports that an unresolved name may change the leader", () => {
  const nodes = twoLocations({ a2: { annotations: { "force-endpoint": "pub.example:51820" }, kilo: true } });
  assert.equal(plan("b1", { nodes }).unresolved[0]?.decidesLeaderOf, "location:A");
});

test("a node's keepalive applies to its own device only", () => {
  const keepalives = (host: string, keepalive: number) => {
    return plan(host, { nodes: twoLocations({ b1: { keepalive } }) }).state.mesh?.device.peers.map(
      (peer) => peer.persistentKeepalive,
    );
  };
  assert.deepEqual([keepalives("b1", 0), keepalives("b1", 25)], [[0], [25]]);
  assert.deepEqual(keepalives("a1", 25), [0]);
});

test("a Peer's keepalive applies to that peer only", () => {
  const { state } = plan("a1", { peers: [laptopPeer({ persistentKeepalive: 25 })] });
  assert.deepEqual(
    state.mesh?.device.peers.map((peer) => [peer.publicKey, peer.persistentKeepalive]),
    [
      [K3, 0],
      [KP, 25],
    ],
  );
});

test("a loopback endpoint or internal IP is never used, even in a mixed mesh", () => {
  for (const kilo of [false, true]) {
    const nodes = twoLocations({ b1: { internalIP: "127.0.0.1/32", kilo } });
    const onA1 = plan("a1", { nodes });
    assert.ok(routes(onA1).every((route) => !route.startsWith("127.")));
    assert.ok(!allowedIPs(onA1)[K3]?.includes("127.0.0.1/32"));
    assert.ok(problems(onA1).includes("Node b1: address-ignored"));
    assert.equal(onA1.topology.segments[1]?.name, kilo ? "location:B" : "node:b1");
  }
  const local = plan("a1", { nodes: twoLocations({ b1: { endpoint: "127.0.0.1:51820", kilo: true } }) });
  assert.equal(endpointOf(local, K3), undefined);
});

test("a node without an internal IP is its own segment", () => {
  const nodes = twoLocations({ a2: { annotations: { "force-internal-ip": "-" } } });
  const onA2 = plan("a2", { nodes });
  assert.deepEqual(
    onA2.topology.segments.map(({ name }) => name),
    ["location:A", "location:B", "node:a2"],
  );
  assert.equal(onA2.published.wireguardIP?.text, "10.4.0.3/16");
  for (const host of ["a1", "a2", "b1"]) {
    assert.ok(!JSON.stringify(allowedIPs(plan(host, { nodes }))).includes("10.0.1.2"), host);
  }
  assert.ok(allowedIPs(plan("a1", { nodes }))[K2]);
});

test("mesh routes use the internal IP as their source if the node has one", () => {
  assert.ok(routes(plan("a1")).includes("10.244.2.0/24 via 10.4.0.2 mesh src 10.0.1.1"));
  const nodes = twoLocations({ a1: { annotations: { "force-internal-ip": "" } } });
  assert.ok(routes(plan("a1", { nodes })).every((route) => !route.includes("src")));
});

test("mesh routes have no source if replies to the internal IP would bypass the mesh", () => {
  const nodes = twoLocations({ a1: { endpoint: "10.0.1.1:51820" }, a2: { endpoint: "10.0.1.2:51820" } });
  assert.ok(
    !routes(plan("b1", { nodes })).some((route) => route.startsWith("10.0.1.1/32")),
    "b1 reaches a1's internal IP directly",
  );
  assert.ok(routes(plan("a1", { nodes })).includes("10.244.2.0/24 via 10.4.0.2 mesh"));
  assert.ok(
    routes(plan("b1", { nodes })).includes("10.0.1.2/32 via 10.4.0.1 mesh src 10.0.2.1"),
    "a2's internal IP is routed, because a2 is a follower",
  );
  const unrouted = plan("a1", { options: { routeInternalIP: false } });
  assert.ok(routes(unrouted).includes("10.244.2.0/24 via 10.4.0.2 mesh"));
});

test("an unassigned internal IP is reported and not used as a source", () => {
  const own = { addresses: [address("10.0.1.99")] };
  const onA1 = plan("a1", { own });
  assert.ok(routes(onA1).every((route) => !route.includes("src")));
  assert.deepEqual(problems(onA1), ["Node a1: internal-ip-unassigned"]);
});

test("a forced port also changes the node's listen port", () => {
  const nodes = twoLocations({ b1: { annotations: { "force-endpoint": "203.0.113.1:51999" } } });
  assert.equal(plan("b1", { nodes }).state.mesh?.device.listenPort, 51999);
  assert.equal(endpointOf(plan("a1", { nodes }), K3), "203.0.113.1:51999");
});

test("leader=false does not make a node the leader, except in a mixed mesh", () => {
  const nodes = twoLocations({ a2: { annotations: { leader: "false" } } });
  assert.equal(plan("a1", { nodes }).leader, true);
  const mixed = twoLocations({ a2: { annotations: { leader: "false" }, kilo: true } });
  assert.equal(plan("a2", { nodes: mixed }).leader, true);
  assert.deepEqual(problems(plan("a2", { nodes: mixed })), ["Node a2: leader-false-counts"]);
});

test("a Peer with both a DNS name and an IP address is reached at the address", () => {
  const peers = [laptopPeer({ endpoint: { dnsOrIP: { dns: "home.example", ip: "192.0.2.4" }, port: 7 } })];
  assert.equal(endpointOf(plan("a1", { peers, resolve: () => [address("192.0.2.99")] }), KP), "192.0.2.4:7");
});

test("each excluded node is reported with its specific reason", () => {
  const nodes = [
    ...twoLocations({ b1: { podCIDR: undefined } }),
    node({
      name: "old",
      key: key(7),
      endpoint: "192.0.2.1:1",
      podCIDR: "10.244.7.0/24",
      lastSeen: 1_699_999_900,
    }),
    node({
      name: "ahead",
      key: key(8),
      endpoint: "192.0.2.2:1",
      podCIDR: "10.244.8.0/24",
      lastSeen: 1_700_000_600,
    }),
    node({ name: "mute", podCIDR: "10.244.9.0/24" }),
  ];
  assert.deepEqual(problems(plan("a1", { nodes })), [
    "Node ahead: clock-ahead",
    "Node b1: node-without-pod-cidr",
    "Node mute: node-without-key",
    "Node old: node-stale",
  ]);
});

test("cross excludes and reports a node that still announces granularity location", () => {
  const nodes = twoLocations({ b1: { annotations: { granularity: "location" } } });
  const onA1 = plan("a1", { nodes, options: { granularity: "cross" } });
  assert.deepEqual(
    onA1.topology.segments.map(({ name }) => name),
    ["node:a1", "node:a2"],
  );
  assert.deepEqual(problems(onA1), ["Node b1: granularity-left-out"]);
});

test("cross routes local pods and tunnel addresses without WireGuard", () => {
  const onA1 = plan("a1", { options: { granularity: "cross" } });
  assert.deepEqual(Object.keys(allowedIPs(onA1)), [K3]);
  assert.ok(routes(onA1).includes("10.244.1.0/24 via 10.0.1.2 private"));
  assert.ok(routes(onA1).includes("10.4.0.2/32 via 10.0.1.2 private"));
  assert.ok(!allowedIPs(onA1)[K1]);
});
