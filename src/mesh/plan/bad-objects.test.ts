/** An invalid or conflicting object affects only itself. */
import assert from "node:assert/strict";
import test from "node:test";
import { K3, KP, key, laptopPeer, node, peer, twoLocations } from "../fixtures.test-kit.ts";
import { AGENT_ANNOTATION } from "../names.ts";
import type { NodeObject } from "../objects.ts";
import { allowedIPs, plan, problems, routes, set, unreachable } from "./plan.test-kit.ts";

test("a follower with its leader's internal IP gets no routes via its own address", () => {
  const nodes = twoLocations({ a2: { internalIP: "10.0.1.1/24" } });
  const planned = plan("a2", { nodes });
  assert.deepEqual(routes(planned), []);
  assert.ok(unreachable(planned).includes("10.244.2.0/24"));
  assert.ok(problems(planned).includes("Node b1: gateway-is-own"));
});

test("an internal IP that equals a remote tunnel address is not used as a gateway", () => {
  const nodes = twoLocations({ a1: { internalIP: "10.4.0.2/24" } });
  const planned = plan("a1", { nodes });
  assert.ok(routes(planned).every((route) => !route.includes("via 10.4.0.2")));
  assert.ok(routes(planned).some((route) => route.startsWith("10.244.2.0/24 mesh")));
  assert.ok(routes(plan("b1", { nodes })).includes("10.244.1.0/24 via 10.4.0.1 mesh src 10.0.2.1"));
});

test("a 200 kB annotation is truncated in the message", () => {
  const nodes = twoLocations({ b1: { annotations: { "force-endpoint": "x".repeat(200_000) } } });
  const [first] = plan("a1", { nodes }).problems;
  assert.match(first?.message ?? "", /^cannot parse annotation .*force-endpoint: "x{100}…";.{0,50}$/);
});

test("the message for an unrecognizable forced endpoint gives an example", () => {
  const nodes = twoLocations({ b1: { annotations: { "force-endpoint": "auto" } } });
  const [first] = plan("a1", { nodes }).problems;
  assert.match(first?.message ?? "", /: "auto"; a valid example is 203\.0\.113\.7:51820$/);
});

test("terminal control characters are escaped in messages", () => {
  const nodes = twoLocations({ b1: { annotations: { "force-endpoint": "\u001b[2J\u009bA" } } });
  const [first] = plan("a1", { nodes }).problems;
  assert.match(first?.message ?? "", /: "\\u001b\[2J\\u009bA";/);
});

test("a Peer with thousands of invalid allowed IPs produces eleven problems", () => {
  const bad = peer("bad", { allowedIPs: Array.from({ length: 5_000 }, (_, i) => `no ${i}`) });
  const reported = plan("a1", { peers: [bad, laptopPeer({ allowedIPs: ["10.5.0.1/24"] })] }).problems;
  const ofBad = reported.filter(({ object }) => object.name === "bad");
  assert.equal(ofBad.filter(({ reason }) => reason === "peer-invalid").length, 11);
  assert.ok(ofBad.some(({ message }) => message === "4990 more of this kind"));
  assert.ok(reported.some(({ object }) => object.name === "lap"));
});

test("a Peer cannot take a node's internal IP even if internal IPs are not routed", () => {
  const options = { routeInternalIP: false };
  const planned = plan("a1", {
    options,
    peers: [laptopPeer({ allowedIPs: ["10.0.1.2/32", "10.5.0.1/32"] })],
  });
  assert.deepEqual(allowedIPs(planned)[KP], ["10.5.0.1/32"]);
  assert.ok(routes(planned).every((route) => !route.startsWith("10.0.1.2/32")));
  assert.deepEqual(problems(planned), ["Peer lap: duplicate-prefix"]);
  const shared = twoLocations({ b1: { internalIP: "10.0.1.2/24" } });
  assert.deepEqual(problems(plan("a1", { nodes: shared, options })), []);
});

test("an internal IP inside the subnet is reported even if internal IPs are not routed", () => {
  const nodes = twoLocations({ b1: { internalIP: "10.4.7.7/24" } });
  const planned = plan("a1", { nodes, options: { routeInternalIP: false } });
  assert.deepEqual(problems(planned), ["Node b1: address-in-subnet", "Option subnet: subnet-overlaps"]);
});

test("an internal IP that two locations use refers to the local node", () => {
  const nodes = twoLocations({ b1: { internalIP: "10.0.1.1/24" }, a1: { internalIP: "10.0.1.3/24" } });
  const b2 = node({
    name: "b2",
    location: "B",
    endpoint: "10.0.1.3:51820",
    internalIP: "10.0.1.3/24",
    podCIDR: "10.244.3.0/24",
    key: key(9),
  });
  for (const encapsulate of ["always", "never"] as const) {
    const planned = plan("b1", { nodes: [...nodes, b2], options: { encapsulate } });
    assert.ok(routes(planned).includes("10.0.1.2/32 via 10.4.0.1 mesh src 10.0.1.1"));
    assert.ok(routes(planned).every((route) => !/^10.0.1.3.* mesh/.test(route)));
  }
});

test("a remote prefix inside this node's pod CIDR gets no route", () => {
  const nodes = twoLocations({ a1: { internalIP: "10.244.2.5/32" } });
  const peers = [laptopPeer({ allowedIPs: ["10.244.2.6/32"] })];
  const planned = plan("b1", { nodes, peers });
  assert.ok(routes(planned).every((route) => !route.startsWith("10.244.2.")));
  assert.deepEqual(problems(planned), ["Node a1: duplicate-prefix", "Peer lap: peer-overlaps-mesh"]);
  const blocked = [...unreachable(planned), ...set(planned, "remote_internal")];
  assert.ok(!blocked.includes("10.244.2.6/32"), "the local pod with that address is not blocked");
});

test("of two Peers with the same prefix, the first by name keeps it and the other is reported", () => {
  const other = peer("other", { publicKey: key(90), allowedIPs: ["10.5.0.1/32"] });
  for (const nodes of [
    twoLocations(),
    twoLocations().map((node, i) => (i === 2 ? withKiloAgent(node) : node)),
  ]) {
    const planned = plan("a1", { nodes, peers: [other, laptopPeer()] });
    assert.deepEqual(allowedIPs(planned)[KP], ["10.5.0.1/32"]);
    assert.ok(problems(planned).includes("Peer other: duplicate-prefix"));
  }
});

test("a Peer that is excluded for a duplicate key takes no prefix from another Peer", () => {
  const copy = peer("copy", { publicKey: K3, allowedIPs: ["10.5.0.1/32", "10.6.0.0/16"] });
  for (const hostname of ["a1", "a2", "b1"]) {
    const without = plan(hostname, { peers: [laptopPeer()] });
    const planned = plan(hostname, { peers: [copy, laptopPeer()] });
    assert.deepEqual(allowedIPs(planned), allowedIPs(without));
    assert.deepEqual(routes(planned), routes(without));
    assert.deepEqual(problems(planned), ["Peer copy: duplicate-key"]);
  }
});

function withKiloAgent(node: NodeObject): NodeObject {
  const { [AGENT_ANNOTATION]: _, ...annotations } = node.metadata.annotations ?? {};
  return { ...node, metadata: { ...node.metadata, annotations } };
}

test("a leader that loses its internal IP to another location sends from its tunnel address", () => {
  const nodes = twoLocations({ b1: { internalIP: "10.0.1.1/24" } });
  assert.ok(routes(plan("b1", { nodes })).includes("10.244.0.0/24 via 10.4.0.1 mesh"));
  assert.ok(routes(plan("b1")).includes("10.244.0.0/24 via 10.4.0.1 mesh src 10.0.2.1"));
});
