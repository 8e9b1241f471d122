/** Where the barrier lets packets go after another program has changed their route. */
import assert from "node:assert/strict";
import test from "node:test";
import { removeApiServerRoutes } from "../changes/startup.ts";
import { address, K1, laptopPeer, NOW, prefix, twoLocations } from "../fixtures.test-kit.ts";
import { drops, plan, set, unreachable } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

const [LEADER, FOLLOWER, ROUTER] = ["10.0.1.1", "10.0.1.2", "10.0.1.254"];
const LAN = prefix("10.0.1.0/24");
const WIDE = [laptopPeer({ allowedIPs: ["172.16.0.0/12"] })];

/** Who may send to the address through the router. */
function viaRouter(planned: Plan, to: string): string[] {
  return (["pod", "host"] as const).filter((from) => !drops(planned, from, to, "private", ROUTER));
}

test("no node sends to a mesh address through a router, and other traffic is left alone", () => {
  const nodes = twoLocations({ b1: { annotations: { "allowed-location-ips": "192.168.50.0/24" } } });
  const mesh = [
    "10.244.0.9",
    "10.244.1.9",
    "10.244.2.9",
    "10.0.2.1",
    "10.4.0.2",
    "172.20.0.1",
    "192.168.50.9",
  ];
  for (const host of ["a1", "a2"]) {
    const planned = plan(host, { nodes, peers: WIDE });
    for (const to of mesh) assert.deepEqual(viaRouter(planned, to), [], `${host} to ${to}`);
    for (const to of ["203.0.113.1", "8.8.8.8", "10.0.1.77"])
      assert.deepEqual(viaRouter(planned, to), ["pod", "host"]);
  }
});

test("the planned next hops stay open", () => {
  assert.equal(drops(plan("a2"), "pod", "10.244.2.9", "private", LEADER), false);
  assert.equal(drops(plan("a1"), "pod", "10.244.1.9", "private", FOLLOWER), false);
  assert.equal(drops(plan("a1"), "pod", "10.244.2.9", "private", FOLLOWER), true);
  assert.equal(drops(plan("a1"), "pod", "10.244.0.9", undefined), false);
});

test("this node's pods stay protected while their bridge has an address, in case it goes down", () => {
  const planned = plan("a1", { own: { connected: [LAN, prefix("10.244.0.0/24")] } });
  assert.ok(unreachable(planned).includes("10.244.0.0/24"));
  assert.deepEqual(viaRouter(planned, "10.244.0.9"), []);
});

test("a pod CIDR that is mistakenly the host's network does not cut the host off", () => {
  const planned = plan("a1", {
    nodes: twoLocations({ a1: { podCIDR: "10.0.1.0/24" } }),
    own: { connected: [LAN] },
  });
  assert.ok(!unreachable(planned).includes(LAN.text));
  assert.equal(drops(planned, "host", ROUTER, "private"), false);
});

test("the host's routed networks stay open inside a wide range, but not inside pods or at a node", () => {
  const routed = ["172.20.0.0/16", "10.244.2.0/25", "10.0.2.1/32", "10.4.0.2/32", "10.4.9.0/24"].map(prefix);
  const planned = plan("a1", { peers: WIDE, own: { routed } });
  for (const to of ["172.20.0.1", "10.4.9.1"]) assert.deepEqual(viaRouter(planned, to), ["pod", "host"], to);
  for (const to of ["172.21.0.1", "10.244.2.9", "10.0.2.1", "10.4.0.2"])
    assert.deepEqual(viaRouter(planned, to), [], to);
});

test("only the host reaches a node that has no mesh route, or an API server that it bypasses the mesh for", () => {
  assert.deepEqual(
    viaRouter(plan("a2", { nodes: twoLocations({ b1: { lastSeen: NOW - 3600 } }) }), "10.0.2.1"),
    ["host"],
  );
  const own = { apiServer: [address("10.0.2.1")], apiServerBypassesMesh: true };
  for (const host of ["a1", "a2"]) assert.deepEqual(viaRouter(plan(host, { own }), "10.0.2.1"), ["host"]);
});

test("the barrier knows the API server's port, and opens its address when a starting agent removes the route", () => {
  const planned = plan("a2", { own: { apiServerPorts: [6443, 8443] } });
  assert.deepEqual(planned.state.firewall?.controlPlanePorts, [2379, 2380, 6443, 8443, 9345, 16443, 19001]);
  assert.deepEqual(set(planned, "remote_nodes"), ["10.0.2.1/32"]);
  assert.deepEqual(removeApiServerRoutes(planned.state, [address("10.0.2.1")])?.firewall, {
    kind: "elements",
    sets: [{ set: "host_direct", add: [prefix("10.0.2.1/32")], remove: [] }],
  });
});

test("an unknown CNI that routes the location may put any of its pods anywhere", () => {
  const planned = plan("a1", { options: { cni: false, local: false } });
  for (const to of ["10.244.0.9", "10.244.1.9"]) assert.deepEqual(viaRouter(planned, to), ["pod", "host"]);
  assert.deepEqual(viaRouter(planned, "10.244.2.9"), []);
});

test("a host that is excluded from the mesh forwards nothing to other locations by its default route", () => {
  const nodes = twoLocations({
    a2: { annotations: { key: "duplicate:" } },
    b1: { annotations: { "allowed-location-ips": "192.168.50.0/24" } },
  });
  const planned = plan("a2", { nodes });
  assert.equal(planned.ready, false);
  assert.deepEqual(viaRouter(planned, "192.168.50.9"), []);
  assert.deepEqual(viaRouter(planned, "10.0.2.1"), ["host"]);
});

test("nothing is forwarded by the default route to a location whose key is a duplicate", () => {
  const nodes = twoLocations({ b1: { key: K1, annotations: { "allowed-location-ips": "192.168.50.0/24" } } });
  assert.deepEqual(viaRouter(plan("a1", { nodes }), "192.168.50.9"), []);
  assert.deepEqual(viaRouter(plan("a1", { nodes }), "10.0.2.1"), ["host"]);
});

test("an endpoint inside this node's pod CIDR does not take its pods out of the barrier", () => {
  const nodes = twoLocations({ b1: { endpoint: "10.244.0.5:51820" } });
  assert.deepEqual(viaRouter(plan("a1", { nodes }), "10.244.0.9"), []);
});

test("etcd stays reachable on a node whose internal IP is routed to a Peer", () => {
  const unrouted = plan("a2", {
    peers: [laptopPeer({ allowedIPs: ["10.0.2.0/24"] })],
    options: { routeInternalIP: false },
  });
  // Beside Kilo, a Peer wins a prefix that a node also has.
  const lost = plan("a2", {
    peers: [laptopPeer({ allowedIPs: ["10.0.2.1/32"] })],
    nodes: twoLocations({ b1: { kilo: true } }),
  });
  for (const planned of [unrouted, lost]) {
    assert.deepEqual(set(planned, "remote_nodes"), ["10.0.2.1/32"]);
    assert.deepEqual(viaRouter(planned, "10.0.2.1"), []);
  }
});

test("a default route in this location's allowed-location-ips does not unblock a location that is down", () => {
  const nodes = twoLocations({
    a1: { annotations: { "allowed-location-ips": "0.0.0.0/0" } },
    b1: { lastSeen: NOW - 3600, annotations: { "allowed-location-ips": "192.168.50.0/24" } },
  });
  assert.deepEqual(viaRouter(plan("a1", { nodes }), "192.168.50.9"), []);
});

test("a Peer's range that stays the host's routed network does not unblock a location that is down", () => {
  const planned = plan("a1", {
    nodes: twoLocations({
      b1: { lastSeen: NOW - 3600, annotations: { "allowed-location-ips": "172.20.0.0/16" } },
    }),
    peers: WIDE,
    own: { routed: [prefix("172.16.0.0/12")] },
  });
  assert.deepEqual(viaRouter(planned, "172.20.0.1"), []);
  assert.deepEqual(viaRouter(planned, "172.21.0.1"), ["pod", "host"]);
});
