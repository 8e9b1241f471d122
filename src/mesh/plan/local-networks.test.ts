import assert from "node:assert/strict";
import test from "node:test";
import {
  address,
  type InputSketch,
  laptopPeer,
  type NodeSketch,
  prefix,
  twoLocations,
} from "../fixtures.test-kit.ts";
import { plan, routes, set } from "./plan.test-kit.ts";

const OWN = { connected: [prefix("10.0.1.0/24"), prefix("10.244.0.0/24")], gateway: address("10.0.1.254") };

function onA1(b1: Partial<NodeSketch>, sketch: InputSketch = {}, host = "a1") {
  const planned = plan(host, { nodes: twoLocations({ b1 }), ...sketch, own: { ...OWN, ...sketch.own } });
  const overlaps = planned.problems.filter(({ reason }) => reason === "local-network-overlap");
  const isRouted = (text: string) => routes(planned).some((route) => route.startsWith(`${text}/32 `));
  return { messages: overlaps.map(({ message }) => message), isRouted };
}

test("a remote internal IP inside a local network is reported by leaders and followers", () => {
  for (const host of ["a1", "a2"]) {
    assert.deepEqual(
      onA1({ internalIP: "10.0.1.50/24" }, { own: { connected: [prefix("10.0.1.0/24")] } }, host).messages,
      [
        "internal IP 10.0.1.50/32 of Node b1 is routed through the mesh, although it is in this host's network 10.0.1.0/24",
      ],
    );
  }
  assert.equal(onA1({ internalIP: "10.0.1.50/24" }, { own: { connected: undefined } }).messages.length, 1);
  assert.deepEqual(
    onA1({ internalIP: "10.0.1.50/24" }, { options: { routeInternalIP: false } }).messages,
    [],
  );
});

test("so are pod CIDRs, allowed-location-ips, Peers and the subnet", () => {
  const peers = [laptopPeer({ allowedIPs: ["10.0.1.77/32"] })];
  const b1 = { podCIDR: "10.0.1.128/26", annotations: { "allowed-location-ips": "10.0.1.64/29" } };
  const { messages } = onA1(b1, { peers, own: { connected: [...OWN.connected, prefix("10.4.9.0/24")] } });
  assert.deepEqual(
    messages.map((message) => message.split(/,? 10\./)[0]),
    ["allowed IP", "allowed-location-ip", "pod CIDR", "the subnet of tunnel addresses"],
  );
});

test("no node or Peer takes the default gateway or the API server", () => {
  const own = { apiServer: [address("10.0.1.9")] };
  for (const taken of ["10.0.1.254", "10.0.1.9"]) {
    const byNode = onA1({ internalIP: `${taken}/24` }, { own });
    assert.match(byNode.messages.join(), /is not routed: this host knows that address as/);
    const byPeer = onA1({}, { own, peers: [laptopPeer({ allowedIPs: [`${taken}/32`] })] });
    const byLocation = onA1({ annotations: { "allowed-location-ips": `${taken}/32` } }, { own });
    assert.ok(
      [byNode, byPeer, byLocation].every(({ isRouted }) => !isRouted(taken)),
      taken,
    );
  }
});

test("nodes that share a network cause no report, and the API server among them keeps its route", () => {
  const sketch = { options: { granularity: "full" }, own: { apiServer: [address("10.0.1.50")] } } as const;
  const sameLocation = onA1({ internalIP: "10.0.1.50/24", location: "A" }, sketch);
  assert.deepEqual([sameLocation.messages, sameLocation.isRouted("10.0.1.50")], [[], true]);
  assert.deepEqual(onA1({ internalIP: "10.0.1.50/24", endpoint: "10.0.1.50:51820" }, sketch).messages, []);
});

test("in the default location, only a node behind another router is reported", () => {
  const inDefault = (annotations: NodeSketch["annotations"] = {}) => {
    const b1 = { location: "", internalIP: "10.0.1.50/24", annotations };
    const nodes = twoLocations({ a1: { location: "" }, a2: { location: "" }, b1 });
    return onA1({}, { nodes, options: { granularity: "full" } }).messages.length;
  };
  assert.deepEqual([inDefault(), inDefault({ "force-endpoint": "203.0.113.1:51820" })], [0, 1]);
});

test("a stale remote node blocks no address of a local network", () => {
  const planned = plan("a1", {
    nodes: twoLocations({ b1: { internalIP: "10.0.1.254/24", lastSeen: 1 } }),
    own: OWN,
  });
  assert.ok(
    ![...set(planned, "absent_internal"), ...set(planned, "remote_internal")].includes("10.0.1.254/32"),
  );
});
