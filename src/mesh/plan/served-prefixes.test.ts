/** A wider range elsewhere in the mesh takes nothing that a location serves itself. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  address,
  type InputSketch,
  K1,
  K3,
  key,
  laptopPeer,
  type NodeSketch,
  node,
  prefix,
  twoLocations,
} from "../fixtures.test-kit.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import { peerFor, selectRoute } from "../trace/forwarding.ts";
import { drops, plan, routes } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

const listing = (ranges: string, more: NodeSketch["annotations"] = {}) => ({
  annotations: { "allowed-location-ips": ranges, ...more },
});

/** The peer to which WireGuard sends the address, and from which it accepts it. */
function keyFor({ state }: Plan, text: string) {
  return peerFor(state.mesh?.device.peers ?? [], address(text))?.publicKey;
}

describe("another location's allowed IPs", () => {
  it("do not take back a packet for a wrong internal IP", () => {
    const nodes = twoLocations({
      a1: listing("10.0.0.0/8"),
      b1: listing("10.240.0.0/12", { "force-internal-ip": "10.4.0.77/32" }),
    });
    const [onA1, onB1] = [plan("a1", { nodes }), plan("b1", { nodes })];
    assert.deepEqual([keyFor(onA1, "10.4.0.77"), keyFor(onB1, "10.4.0.77")], [K3, undefined]);
    assert.deepEqual([keyFor(onB1, "10.4.0.76"), keyFor(onB1, "10.200.0.1")], [K1, K1]);
  });

  it("do not take back a packet for the tunnel address of a leader with this host's key", () => {
    const clone = node({
      name: "c1",
      location: "C",
      key: K3,
      endpoint: "192.0.2.1:1",
      podCIDR: "10.244.3.0/24",
    });
    const nodes = [...twoLocations({ a1: listing("10.0.0.0/8") }), clone];
    assert.equal(keyFor(plan("a1", { nodes }), "10.4.0.2"), K3);
    assert.equal(keyFor(plan("c1", { nodes }), "10.4.0.2"), undefined);
  });

  it("accept no source of this location, and leave a third location its part", () => {
    const c1 = { name: "c1", location: "C", key: key(9), endpoint: "192.0.2.1:1", podCIDR: "10.244.3.0/24" };
    const nodes = [
      ...twoLocations({ b1: listing("10.0.0.0/8") }),
      node({ ...c1, ...listing("10.0.0.0/16") }),
    ];
    const onA1 = plan("a1", { nodes });
    assert.deepEqual(
      ["10.244.0.5", "10.244.1.5", "10.0.1.2", "10.0.1.3", "10.0.200.1", "10.244.3.5", "10.244.9.5"].map(
        (text) => keyFor(onA1, text),
      ),
      [undefined, undefined, undefined, c1.key, c1.key, c1.key, K3],
    );
    const all = onA1.state.mesh?.device.peers.flatMap(({ allowedIPs }) => allowedIPs.map(({ text }) => text));
    assert.equal(new Set(all).size, all?.length, "WireGuard gives a prefix to only one peer");
  });
});

describe("a remote range that contains a prefix of this location", () => {
  const own = { connected: [prefix("10.0.1.0/24")], gateway: address("10.0.1.254") };

  /** What a host does with a pod's packet, if its only routes are those to its LAN and the default route. */
  function wayOf(destination: string, sketch: InputSketch, host = "a1") {
    const planned = plan(host, { own, ...sketch });
    const packet = { source: address("10.244.0.5"), destination: address(destination), inputLink: undefined };
    const route = selectRoute(planned.state, [], packet);
    if (route !== undefined) return "kind" in route && route.kind === "unicast" ? "mesh" : "unreachable";
    return drops(planned, "pod", destination, "private", own.gateway.text) ? "dropped" : "default route";
  }

  it("leaves a nested allowed-location-ip to the default route", () => {
    const inner = { a1: listing("192.168.7.0/24") };
    for (const sketch of [
      { nodes: twoLocations({ ...inner, b1: listing("192.168.0.0/16") }) },
      { nodes: twoLocations(inner), peers: [laptopPeer({ allowedIPs: ["192.168.0.0/16"] })] },
    ]) {
      for (const host of ["a1", "a2"]) {
        const ways = ["192.168.7.9", "192.168.8.9"].map((destination) => wayOf(destination, sketch, host));
        assert.deepEqual(ways, ["default route", "mesh"]);
      }
    }
  });

  it("is not split if the host has a longer route of its own", () => {
    const nodes = twoLocations({ a1: listing("192.168.7.0/24"), b1: listing("192.168.0.0/16") });
    for (const networks of [
      { ...own, routed: [prefix("192.168.4.0/22")] },
      { connected: [prefix("192.168.7.0/24")] },
    ])
      assert.ok(
        routes(plan("a1", { nodes, own: networks })).some((route) => route.startsWith("192.168.0.0/16")),
      );
  });

  it("leaves a neighbour in another subnet reachable", () => {
    const nodes = twoLocations({ a2: { internalIP: "172.16.9.2/24" }, b1: listing("172.16.0.0/16") });
    assert.deepEqual(
      [wayOf("172.16.9.2", { nodes }), wayOf("172.16.9.3", { nodes })],
      ["default route", "mesh"],
    );
  });

  it("leaves the neighbours' pods to a CNI that relies on the default route", () => {
    const sketch = { nodes: twoLocations({ b1: listing("10.244.0.0/16") }), options: { local: false } };
    assert.deepEqual([wayOf("10.244.1.5", sketch), wayOf("10.244.9.5", sketch)], ["default route", "mesh"]);
  });

  it("blocks nothing if it is an equal range that lost", () => {
    const createdIn = <Created extends NodeObject | PeerObject>(year: number, object: Created): Created => ({
      ...object,
      metadata: { ...object.metadata, creationTimestamp: `${year}-01-01T00:00:00Z` },
    });
    const nodes = twoLocations({ a1: listing("192.168.7.0/24") }).map((object) => createdIn(2020, object));
    const peers = [createdIn(2023, laptopPeer({ allowedIPs: ["192.168.7.0/24"] }))];
    assert.equal(wayOf("192.168.7.9", { nodes, peers }), "default route");
  });
});
