/** Ranges that contain a tunnel endpoint, the API server or the gateway are routed around it. */
import assert from "node:assert/strict";
import test from "node:test";
import { containsAddress, containsPrefix, type Prefix } from "../../ip/index.ts";
import {
  address,
  K1,
  K3,
  KP,
  key,
  laptopPeer,
  NOW,
  type NodeSketch,
  node,
  peer,
  planInput,
  prefix,
  twoLocations,
} from "../fixtures.test-kit.ts";
import { MAIN_TABLE } from "../names.ts";
import { planPeer } from "./external-peer.ts";
import { allowedIPs, drops, plan, problems, routes, set, unreachable } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

const office = (...allowedIPs: string[]) => [
  laptopPeer({ allowedIPs, endpoint: { ip: "198.51.100.77", port: 51820 } }),
];
const nodes = twoLocations({ b1: { endpoint: "172.16.5.9:51820" } });

/** The result of the kernel's longest match among the planned routes. */
function lookUp({ state }: Plan, text: string): string {
  const [best] = state.routes
    .filter(({ table, destination }) => table === MAIN_TABLE && containsAddress(destination, address(text)))
    .sort((a, b) => b.destination.length - a.destination.length || a.metric - b.metric);
  if (best === undefined) return "outside";
  return best.kind === "unreachable" ? "unreachable" : (best.gateway?.text ?? "mesh");
}

const covers = (prefixes: readonly Prefix[], text: string) =>
  prefixes.some((each) => containsAddress(each, address(text)));

test("only the endpoint inside a Peer's network goes past the tunnel", () => {
  for (const [host, nextHop] of [
    ["a1", "mesh"],
    ["a2", "10.0.1.1"],
  ] as const) {
    const planned = plan(host, { nodes, peers: office("172.16.0.0/16") });
    assert.equal(lookUp(planned, "172.16.5.9"), "outside");
    const keepSource = set(planned, "keep_source").map(prefix);
    assert.ok(!covers(keepSource, "172.16.5.9"));
    for (const other of ["172.16.0.0", "172.16.5.8", "172.16.5.10", "172.16.255.255"]) {
      assert.equal(lookUp(planned, other), nextHop);
      assert.ok(covers(keepSource, other));
      assert.ok(covers(set(planned, "remote_internal").map(prefix), other), "it fails closed");
    }
    const fallbacks = unreachable(planned).filter((text) => text.startsWith("172."));
    assert.equal(fallbacks.length, planned.leader ? 0 : 16);
    assert.deepEqual(
      planned.problems.map(({ reason, message }) => `${reason}: ${message}`),
      ["peer-over-underlay: 172.16.0.0/16 is routed except for the endpoint of Node b1 (172.16.5.9)"],
    );
  }
  assert.deepEqual(allowedIPs(plan("a1", { nodes, peers: office("172.16.0.0/16") }))[KP], ["172.16.0.0/16"]);
});

test("a range is routed around its own endpoint, the API server, the gateway and local networks", () => {
  const own = {
    apiServer: [address("198.51.0.1")],
    gateway: address("198.51.7.1"),
    connected: [prefix("198.51.128.0/17")],
  };
  const asLocationIP = twoLocations({
    b1: { endpoint: "198.51.100.77:1", annotations: { "allowed-location-ips": "198.51.0.0/16" } },
  });
  for (const planned of [
    plan("a1", { peers: office("198.51.0.0/16"), own }),
    plan("a1", { nodes: asLocationIP, own }),
  ]) {
    for (const kept of ["198.51.0.1", "198.51.7.1", "198.51.100.77", "198.51.200.1"])
      assert.equal(lookUp(planned, kept), "outside", kept);
    assert.match(lookUp(planned, "198.51.100.78"), /^(mesh|10\.4\.0\.2)$/);
  }
});

/** A host with a /32 address, whose private network is only a route through its gateway. */
function onRoutedNetwork(range: string, metric: number, b1: Partial<NodeSketch> = {}, gateway = "10.1.0.1") {
  const destination = prefix("10.1.0.0/24");
  return plan("a1", {
    nodes: twoLocations({ b1: { annotations: { "allowed-location-ips": range }, ...b1 } }),
    own: {
      gateway: address(gateway),
      connected: [prefix("10.1.0.12/32")],
      routed: [destination],
      foreign: { routes: [{ destination, table: MAIN_TABLE, metric, link: "eth1" }], rules: [] },
    },
  });
}

/** Whether a planned route beats the host's own route to 10.1.0.0/24 for an address in it. */
function takesOver({ state }: Plan, metric: number): boolean {
  return state.routes.some(
    (route) =>
      route.table === MAIN_TABLE &&
      containsPrefix(prefix("10.1.0.0/24"), route.destination) &&
      (route.destination.length > 24 || route.metric < metric),
  );
}

test("the parts of a wide range do not take over the host's routed network, which the problem names", () => {
  const planned = onRoutedNetwork("10.1.0.0/16", 0);
  assert.ok(!takesOver(planned, 0));
  assert.equal(lookUp(planned, "10.1.1.1"), "10.4.0.2");
  assert.match(planned.problems[0]?.message ?? "", /keeps its own route to .*10\.1\.0\.0\/24/);
  const down = onRoutedNetwork("10.1.0.0/16", 0, { lastSeen: 1 });
  assert.ok(!takesOver(down, 0));
  assert.equal(lookUp(down, "10.1.1.1"), "unreachable");
});

test("a range that equals the host's routed network takes it over neither by its metric nor in parts", () => {
  for (const [metric, gateway] of [
    [100, "192.0.2.1"],
    [100, "10.1.0.1"],
    [0, "10.1.0.1"],
  ] as const) {
    const planned = onRoutedNetwork("10.1.0.0/24", metric, {}, gateway);
    assert.ok(!takesOver(planned, metric));
    assert.deepEqual(
      planned.problems.map(({ message }) => message),
      ["no route for 10.1.0.0/24: it is a routed network of this host"],
    );
    assert.ok(!takesOver(onRoutedNetwork("10.1.0.0/24", metric, { lastSeen: 1 }, gateway), metric));
  }
});

test("a range inside a routed network, and a pod CIDR or single address that equals one, stay routed", () => {
  const routed = ["172.16.0.0/12", "10.244.2.0/24", "10.6.0.1/32"].map(prefix);
  const planned = plan("a1", { peers: office("172.16.0.0/16", "10.6.0.1/32"), own: { routed } });
  assert.deepEqual(
    ["172.16.0.1", "10.244.2.1", "10.6.0.1"].map((text) => lookUp(planned, text)),
    ["mesh", "10.4.0.2", "mesh"],
  );
});

test("no part overrides a more specific prefix, routed or not", () => {
  const stale = twoLocations({
    b1: { endpoint: "172.16.5.9:51820" },
    a2: { podCIDR: "172.16.4.0/24", lastSeen: NOW - 3600 },
  });
  const inner = peer("inner", { publicKey: key(9), allowedIPs: ["172.16.5.0/24", "172.16.128.0/17"] });
  const planned = plan("a1", { nodes: stale, peers: [...office("172.16.0.0/16"), inner] });
  assert.equal(lookUp(planned, "172.16.4.1"), "unreachable");
  assert.equal(lookUp(planned, "172.16.5.9"), "outside");
  assert.equal(routes(planned).filter((route) => route.startsWith("172.16.")).length, 15);
});

test("a range that needs too many routes is refused", () => {
  const scattered = Array.from({ length: 8 }, (_, i) =>
    peer(`p${i}`, {
      publicKey: key(20 + i),
      allowedIPs: [`10.6.0.${i}/32`],
      endpoint: { ip: `2001:db8:0:${i}::1`, port: 1 },
    }),
  );
  const count = (peers: typeof scattered) =>
    routes(plan("a1", { peers: [...office("2001:db8::/48"), ...peers] })).filter((route) =>
      route.startsWith("2001:"),
    ).length;
  assert.deepEqual([count(scattered.slice(0, 1)), count(scattered)], [80, 0]);
});

test("a pod CIDR gives way to the endpoint of an older node only", () => {
  const withC1 = (year: number, podCIDR: string, endpoint: string, lastSeen = NOW) => {
    const c1 = node({ name: "c1", location: "C", key: key(9), endpoint, podCIDR, lastSeen });
    const creationTimestamp = (each: typeof c1) => `${each === c1 ? year : 2020}-01-01T00:00:00Z`;
    const all = [...nodes, c1].map((each) => ({
      ...each,
      metadata: { ...each.metadata, creationTimestamp: creationTimestamp(each) },
    }));
    return plan("a1", { nodes: all });
  };
  const covering = withC1(2023, "172.16.5.0/24", "192.0.2.1:1");
  assert.deepEqual(
    [lookUp(covering, "172.16.5.9"), lookUp(covering, "172.16.5.10")],
    ["outside", "10.4.0.3"],
  );
  assert.deepEqual(problems(covering), ["Node c1: route-to-endpoint"]);
  const stale = withC1(2023, "172.16.5.0/24", "192.0.2.1:1", 1);
  assert.deepEqual([lookUp(stale, "172.16.5.9"), lookUp(stale, "172.16.5.10")], ["outside", "unreachable"]);
  assert.equal(lookUp(withC1(2023, "10.244.3.0/24", "10.244.2.5:1"), "10.244.2.5"), "10.4.0.2");

  const onInternalIP = withC1(2023, "10.244.3.0/24", "10.0.2.1:1");
  assert.equal(lookUp(onInternalIP, "10.0.2.1"), "10.4.0.2");
  assert.deepEqual(problems(onInternalIP), ["Node c1: duplicate-prefix"]);
});

test("an older node's endpoint inside this node's pod CIDR does not cut off its pods", () => {
  const all = twoLocations({ b1: { endpoint: "10.244.0.200:51820" } }).map((each) => {
    const creationTimestamp = `${each.metadata.name === "b1" ? 2020 : 2023}-01-01T00:00:00Z`;
    return { ...each, metadata: { ...each.metadata, creationTimestamp } };
  });
  const planned = plan("a1", {
    nodes: all,
    own: { connected: ["10.0.1.0/24", "10.244.0.0/24"].map(prefix) },
  });
  // A longer prefix would win against the route of the pod bridge, whatever its metric.
  assert.deepEqual(
    unreachable(planned).filter((text) => text.startsWith("10.244.0.")),
    ["10.244.0.0/24"],
  );
  assert.equal(drops(planned, "host", "10.244.0.9", undefined), false);
});

test("a Peer's file routes no leader's endpoint through another leader", () => {
  const listing = twoLocations({ b1: { annotations: { "allowed-location-ips": "198.51.100.0/24" } } });
  const planned = planPeer(planInput("a1", { nodes: listing, peers: [laptopPeer()] }), "lap");
  const of = (publicKey: string) =>
    planned?.peers.find((each) => each.publicKey === publicKey)?.allowedIPs ?? [];
  assert.ok(!covers([...of(K1), ...of(K3)], "198.51.100.1"));
  assert.ok(covers(of(K3), "198.51.100.0") && covers(of(K3), "198.51.100.2"));
});

test("in a Peer's file, another Peer's endpoint takes no address from a node", () => {
  const other = (ip: string) =>
    peer("other", { publicKey: key(9), allowedIPs: ["10.6.0.1/32"], endpoint: { ip, port: 1 } });
  for (const ip of ["10.0.2.1", "10.244.2.5"]) {
    const planned = planPeer(planInput("a1", { peers: [laptopPeer(), other(ip)] }), "lap");
    assert.ok(covers(planned?.peers.find(({ publicKey }) => publicKey === K3)?.allowedIPs ?? [], ip), ip);
  }
});
