/** Plans for duplicate or overlapping keys and prefixes, and for allowed-location-ips. */
import assert from "node:assert/strict";
import test from "node:test";
import {
  K1,
  K2,
  K3,
  KP,
  key,
  kiloFixture,
  laptopPeer,
  NOW,
  node,
  peer,
  planInput,
  prefix,
  twoLocations,
  twoLocationsWithNat,
} from "../fixtures.test-kit.ts";
import { planPeer } from "./external-peer.ts";
import { allowedIPs, plan, problems, routes, set, unreachable } from "./plan.test-kit.ts";

const C1 = {
  name: "c1",
  location: "C",
  endpoint: "192.0.2.1:51820",
  internalIP: "10.0.3.1/24",
  podCIDR: "10.244.3.0/24",
  key: key(7),
};

function laptop(sketch: Parameters<typeof planInput>[1]) {
  const planned = planPeer(planInput("a1", sketch), "lap");
  assert.ok(planned);
  return Object.fromEntries(
    planned.peers.map((entry) => [entry.publicKey, entry.allowedIPs.map(({ text }) => text)]),
  );
}

test("an internal IP on three nodes goes to the first by name, and the others are reported", () => {
  const nodes = [
    ...twoLocations({ b1: { internalIP: "10.0.1.1/24" } }),
    node({ ...C1, internalIP: "10.0.1.1/24" }),
  ];
  const onA1 = plan("a1", { nodes });
  assert.deepEqual(allowedIPs(onA1)[K3], ["10.4.0.2/32", "10.244.2.0/24"]);
  assert.deepEqual(allowedIPs(onA1)[C1.key], ["10.4.0.3/32", "10.244.3.0/24"]);
  assert.ok(routes(onA1).every((route) => !route.startsWith("10.0.1.1/32")));
  const onB1 = plan("b1", { nodes });
  assert.ok(allowedIPs(onB1)[K1]?.includes("10.0.1.1/32"));
  assert.ok(!allowedIPs(onB1)[C1.key]?.includes("10.0.1.1/32"));
  assert.ok(
    routes(onB1).every((route) => !route.startsWith("10.0.1.1/32")),
    "no route leads to the host's own address",
  );
  for (const planned of [onA1, onB1]) {
    const duplicates = problems(planned).filter((problem) => problem.endsWith("duplicate-prefix"));
    assert.deepEqual(duplicates, ["Node b1: duplicate-prefix", "Node c1: duplicate-prefix"]);
  }
});

test("a pod CIDR on two nodes goes to the first by name, in any object order", () => {
  const nodes = [...twoLocations(), node({ ...C1, podCIDR: "10.244.2.0/24" })];
  for (const order of [nodes, [...nodes].reverse()]) {
    const onA1 = plan("a1", { nodes: order });
    assert.ok(allowedIPs(onA1)[K3]?.includes("10.244.2.0/24"));
    assert.deepEqual(problems(onA1), ["Node c1: duplicate-prefix"]);
  }
});

test("a stale node takes no prefix from the node that replaced it", () => {
  const nodes = [
    ...twoLocations({ b1: { lastSeen: NOW - 86_400 } }),
    node({ ...C1, name: "b1x", location: "B", internalIP: "10.0.2.1/24", podCIDR: "10.244.2.0/24" }),
  ];
  assert.deepEqual(allowedIPs(plan("a1", { nodes })), {
    [C1.key]: ["10.0.2.1/32", "10.4.0.2/32", "10.244.2.0/24"],
  });
});

test("a duplicate public key goes to nodes before Peers, and then by name", () => {
  const nodes = [...twoLocations(), node({ ...C1, key: K3 })];
  const peers = [
    peer("p1", { publicKey: K3, allowedIPs: ["10.5.0.1/32"] }),
    peer("p2", { publicKey: KP, allowedIPs: ["10.5.0.2/32"] }),
    peer("p3", { publicKey: KP, allowedIPs: ["10.5.0.3/32"] }),
  ];
  const onA1 = plan("a1", { nodes, peers });
  assert.deepEqual(allowedIPs(onA1), {
    [K3]: ["10.0.2.1/32", "10.4.0.2/32", "10.244.2.0/24"],
    [KP]: ["10.5.0.2/32"],
  });
  assert.deepEqual(problems(onA1), [
    "Node c1: duplicate-key",
    "Peer p1: duplicate-key",
    "Peer p3: duplicate-key",
  ]);
  assert.ok(routes(onA1).every((route) => !/^10\.(5\.0\.[13]|244\.3)/.test(route)));
  assert.ok(unreachable(onA1).includes("10.5.0.1/32"));
});

test("a follower with a remote leader's key cuts off no location", () => {
  const nodes = twoLocations({ a2: { key: K3 } });
  const onA1 = plan("a1", { nodes });
  assert.deepEqual(allowedIPs(onA1), { [K3]: ["10.0.2.1/32", "10.4.0.2/32", "10.244.2.0/24"] });
  assert.ok(routes(onA1).includes("10.244.2.0/24 via 10.4.0.2 mesh src 10.0.1.1"));
  assert.ok(routes(onA1).includes("10.244.1.0/24 via 10.0.1.2 private"), "its pods stay reachable");
  assert.deepEqual(
    onA1.problems.map(({ object, message }) => [object.name, message]),
    [["a2", "has the same public key as Node b1 and cannot lead its location"]],
  );
  assert.deepEqual(Object.keys(allowedIPs(plan("b1", { nodes }))), [K1]);
});

test("a Peer cannot use a follower's key", () => {
  const onA1 = plan("a1", { peers: [laptopPeer({ publicKey: K2 })] });
  assert.deepEqual(Object.keys(allowedIPs(onA1)), [K3]);
  assert.deepEqual(problems(onA1), ["Peer lap: duplicate-key"]);
});

test("a device never has its own key as a peer", () => {
  const nodes = [...twoLocations(), node({ ...C1, key: K1 })];
  const onC1 = plan("c1", { nodes });
  assert.deepEqual(Object.keys(allowedIPs(onC1)), [K3]);
  assert.deepEqual(problems(onC1), ["Node c1: duplicate-key"]);
});

test("a Peer that overlaps mesh addresses is reported with both owners", () => {
  const peers = [
    laptopPeer({ allowedIPs: ["10.4.0.1/32"] }),
    peer("pods", { publicKey: key(81), allowedIPs: ["10.244.0.0/16"] }),
  ];
  const onA1 = plan("a1", { peers });
  assert.deepEqual(problems(onA1), ["Peer lap: duplicate-prefix", "Peer pods: peer-overlaps-mesh"]);
  assert.match(
    onA1.problems[0]?.message ?? "",
    /allowed IP 10\.4\.0\.1\/32 of Peer lap is ignored: it duplicates tunnel address 10\.4\.0\.1\/32 of Node a1/,
  );
  assert.deepEqual(
    onA1.nested.map(({ outer, outerOwner, inner, innerOwner, count }) => [
      outer.text,
      outerOwner.name,
      inner.text,
      innerOwner.name,
      count,
    ]),
    [["10.244.0.0/16", "pods", "10.244.0.0/24", "a1", 3]],
  );
  assert.deepEqual(problems(plan("a1", { peers: [laptopPeer({ allowedIPs: ["10.4.0.99/32"] })] })), [
    "Peer lap: peer-overlaps-mesh",
  ]);
});

test("a Peer wins a node's prefix only in a mixed mesh, and is reported in both modes", () => {
  const peers = [laptopPeer({ allowedIPs: ["10.244.2.0/24"] })];
  const native = plan("a1", { peers });
  assert.deepEqual([allowedIPs(native)[K3]?.includes("10.244.2.0/24"), allowedIPs(native)[KP]], [true, []]);
  const mixed = plan("a1", { peers, nodes: twoLocations({ a2: { kilo: true } }) });
  assert.deepEqual(
    [allowedIPs(mixed)[K3]?.includes("10.244.2.0/24"), allowedIPs(mixed)[KP]],
    [false, ["10.244.2.0/24"]],
  );
  assert.ok(routes(mixed).includes("10.244.2.0/24 mesh src 10.0.1.1"));
  for (const planned of [native, mixed]) assert.ok(problems(planned).includes("Peer lap: duplicate-prefix"));
});

test("an external Peer's allowed IPs never contain the tunnel's endpoint", () => {
  const nodes = twoLocations({
    b1: { internalIP: "203.0.113.1/32", annotations: { "allowed-location-ips": "203.0.113.0/30" } },
  });
  assert.deepEqual(laptop({ nodes, peers: [laptopPeer()] })[K3], [
    "10.4.0.2/32",
    "10.244.2.0/24",
    "203.0.113.0/32",
    "203.0.113.2/31",
  ]);
});

test("an external Peer waits for an undiscovered node behind NAT only if that node can reach it", () => {
  const nodes = twoLocationsWithNat({ b1: { internalIP: "192.168.1.5/24" } });
  const tunnelToB1 = (spec: Parameters<typeof laptopPeer>[0]) => {
    const planned = planPeer(planInput("a1", { nodes, peers: [laptopPeer(spec)] }), "lap");
    const b1 = planned?.peers.find(({ publicKey }) => publicKey === K3);
    return [
      b1?.endpoint?.address.text,
      b1?.allowedIPs.some(({ text }) => text === "192.168.1.5/32"),
      planned?.problems.find(({ reason }) => reason === "endpoint-hidden")?.message.split(", ")[1],
    ];
  };
  assert.deepEqual(tunnelToB1({ endpoint: { ip: "192.0.2.9", port: 51820 } }), [
    undefined,
    true,
    "so lap must wait for this node to connect",
  ]);
  assert.deepEqual(tunnelToB1({}), [
    "192.168.1.5",
    false,
    "and only its own network can reach 192.168.1.5:51820",
  ]);
});

test("an allowed-location-ip that contains its tunnel's endpoint is not routed as a whole", () => {
  const nodes = twoLocations({ b1: { annotations: { "allowed-location-ips": "203.0.113.0/24" } } });
  for (const host of ["a1", "a2"]) {
    const planned = plan(host, { nodes });
    assert.ok(
      routes(planned).every((route) => !route.startsWith("203.0.113.0/24")),
      host,
    );
    assert.deepEqual(problems(planned), ["Node b1: location-ip-over-underlay"]);
    assert.ok(!set(planned, "keep_source").includes("203.0.113.0/24"));
  }
});

test("a Peer's default route is configured in WireGuard but not in routes or firewall sets", () => {
  const planned = plan("a1", { peers: [laptopPeer({ allowedIPs: ["0.0.0.0/0", "::/0"] })] });
  assert.deepEqual(allowedIPs(planned)[KP], ["0.0.0.0/0", "::/0"]);
  assert.ok(routes(planned).every((route) => !route.startsWith("0.0.0.0/0") && !route.startsWith("::/0")));
  assert.ok(unreachable(planned).every((text) => !text.endsWith("/0")));
  for (const name of ["keep_source", "masquerade_from"] as const)
    assert.ok(set(planned, name).every((text) => !text.endsWith("/0")));
  assert.deepEqual(problems(planned), ["Peer lap: default-route-refused", "Peer lap: default-route-refused"]);
});

test("traffic to an allowed-location-ip is masqueraded only in that location", () => {
  const nodes = [...twoLocations({ b1: { annotations: { "allowed-location-ips": "192.168.50.10/32" } } })];
  for (const host of ["a1", "a2"]) {
    assert.ok(set(plan(host, { nodes }), "keep_source").includes("192.168.50.10/32"), host);
    assert.deepEqual(set(plan(host, { nodes }), "location_ips"), []);
  }
  const onB1 = plan("b1", { nodes });
  assert.deepEqual(set(onB1, "location_ips"), ["192.168.50.10/32"]);
  assert.ok(!set(onB1, "keep_source").includes("192.168.50.10/32"));
});

test("an external Peer's configuration includes allowed-location-ips", () => {
  const nodes = twoLocations({ b1: { annotations: { "allowed-location-ips": "192.168.50.0/24" } } });
  assert.ok(laptop({ nodes, peers: [laptopPeer()] })[K3]?.includes("192.168.50.0/24"));
});

test("a location's nodes are exempt from masquerading towards it, even when they are stale", () => {
  const vip = { annotations: { "allowed-location-ips": "10.0.1.0/24" } };
  for (const lastSeen of [NOW, NOW - 3600]) {
    const planned = plan("a1", {
      nodes: twoLocations({ a1: { ...vip, lastSeen: NOW }, a2: { ...vip, lastSeen } }),
    });
    assert.deepEqual(set(planned, "location_ips"), ["10.0.1.0/24"]);
    assert.deepEqual(set(planned, "location_nodes"), ["10.0.1.1/32", "10.0.1.2/32"]);
    assert.deepEqual(set(planned, "masquerade_from"), ["10.244.0.0/24"]);
  }
});

test("one plan contains both the firewall and the WireGuard link", () => {
  const { state } = plan("a1");
  assert.ok(state.firewall && state.mesh);
});

test("a route whose gateway is its destination is refused", () => {
  const nodes = [...twoLocations({ a1: { internalIP: "10.0.1.1/24" }, b1: { internalIP: "10.0.1.1/24" } })];
  assert.ok(routes(plan("a2", { nodes })).every((route) => !route.startsWith("10.0.1.1/32")));
  const { nodes: fixture, peers } = kiloFixture("kilomesh");
  const onC = plan("c", { nodes: fixture, peers });
  assert.ok(problems(onC).includes("Node a: self-gateway"));
  assert.ok(routes(onC).every((route) => !route.startsWith("192.168.0.1/32")));
});

test("a Peer's host bits are cleared in allowed IPs and routes", () => {
  const planned = plan("a1", { peers: [laptopPeer({ allowedIPs: ["10.5.0.1/24"] })] });
  assert.deepEqual(allowedIPs(planned)[KP], ["10.5.0.0/24"]);
  assert.ok(routes(planned).includes("10.5.0.0/24 mesh src 10.0.1.1"));
  assert.deepEqual(problems(planned), ["Peer lap: host-bits-masked"]);
});

test("a network that two Peers list with different host bits is configured once", () => {
  const { nodes, peers } = kiloFixture("kilomesh");
  const onA = plan("a", { nodes, peers });
  assert.deepEqual(allowedIPs(onA)[key(5)], ["10.5.0.0/24"]);
  assert.ok(problems(onA).includes("Peer a: duplicate-key"));
});

test("segments that do not fit in the subnet are excluded and reported", () => {
  const nodes = [
    ...twoLocations(),
    node(C1),
    node({
      ...C1,
      name: "d1",
      location: "D",
      internalIP: "10.0.4.1/24",
      podCIDR: "10.244.4.0/24",
      key: key(8),
    }),
  ];
  const options = { subnet: prefix("10.4.0.0/30") };
  const onA1 = plan("a1", { nodes, options });
  assert.deepEqual(
    onA1.topology.segments.map(({ tunnelAddress }) => tunnelAddress.text),
    ["10.4.0.1", "10.4.0.2"],
  );
  assert.deepEqual(problems(onA1), ["Option subnet: subnet-exhausted", "Option subnet: subnet-exhausted"]);
  const onD1 = plan("d1", { nodes, options });
  assert.equal(onD1.ready, false);
  assert.ok(problems(onD1).includes("Host d1: host-left-out"));
});

test("a subnet that overlaps pods or Services is reported", () => {
  const planned = plan("a1", { options: { subnet: prefix("10.244.0.0/16") } });
  assert.deepEqual(problems(planned), [
    ...["a1", "a2", "b1"].map((name) => `Node ${name}: address-in-subnet`),
    "Option subnet: subnet-overlaps",
  ]);
  const services = plan("a1", { options: { serviceCIDRs: [prefix("10.4.128.0/20")] } });
  assert.deepEqual(problems(services), ["Option subnet: subnet-overlaps"]);
});

test("nested prefixes within one location are not listed", () => {
  const nodes = twoLocations({ a1: { annotations: { "allowed-location-ips": "10.0.1.0/24" } } });
  assert.deepEqual(plan("a1", { nodes }).nested, []);
  assert.deepEqual(plan("b1", { nodes }).nested, []);
});

test("an external Peer's configuration has every segment and other Peer, with its own keepalive", () => {
  const peers = [
    laptopPeer({ persistentKeepalive: 10, presharedKey: K2 }),
    peer("other", { publicKey: key(81), allowedIPs: ["10.5.0.2/32"] }),
  ];
  const planned = planPeer(planInput("a1", { peers }), "lap");
  assert.deepEqual(
    planned?.peers.map((entry) => [
      entry.publicKey,
      entry.persistentKeepalive,
      entry.presharedKey?.revealText(),
    ]),
    [
      [K1, 10, K2],
      [K3, 10, K2],
      [key(81), 10, undefined],
    ],
  );
  assert.equal(planned?.ready, true);
  assert.equal(planPeer(planInput("a1"), "nobody"), undefined);
});

test("an external Peer's configuration matches Kilo's example, minus the conflicts", () => {
  const planned = planPeer(planInput("a", kiloFixture()), "b");
  const lines = planned?.peers.map(({ publicKey, allowedIPs: ips }) => [
    publicKey,
    ips.map(({ text }) => text).sort(),
  ]);
  assert.deepEqual(lines, [
    [K1, ["10.2.1.0/24", "10.4.0.1/32"]],
    [
      K2,
      ["10.2.2.0/24", "10.2.3.0/24", "10.4.0.2/32", "192.168.0.1/32", "192.168.0.2/32", "192.168.178.3/32"],
    ],
    [key(4), ["10.2.4.0/24", "10.4.0.3/32"]],
  ]);
});
