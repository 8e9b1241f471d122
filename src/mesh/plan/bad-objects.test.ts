/** One bad object harms only itself: what random meshes found (test/property/fuzz). */
import assert from "node:assert/strict";
import test from "node:test";
import { f3, K3, KP, key, node, p1, peer } from "../fixtures.test-kit.ts";
import { AGENT_ANNOTATION } from "../names.ts";
import type { NodeObject } from "../objects.ts";
import { allowedIPs, plan, problems, routes, set, unreachable } from "../reports.test-kit.ts";

test("two nodes with one internal IP: a route by the host itself is not sent to the kernel, which would refuse it", () => {
  const nodes = f3({ a2: { internalIP: "10.0.1.1/24" } });
  const planned = plan("a2", { nodes });
  assert.deepEqual(routes(planned), []);
  assert.ok(unreachable(planned).includes("10.244.2.0/24"));
  assert.ok(problems(planned).includes("Node b1: gateway-is-own"));
});

test("an internal IP that is another segment's tunnel address costs only the routes by that address", () => {
  const nodes = f3({ a1: { internalIP: "10.4.0.2/24" } });
  const planned = plan("a1", { nodes });
  assert.ok(routes(planned).every((route) => !route.includes("via 10.4.0.2")));
  assert.ok(problems(planned).includes("Node b1: gateway-is-own"));
  assert.ok(routes(plan("b1", { nodes })).includes("10.244.1.0/24 via 10.4.0.1 mesh src 10.0.2.1"));
});

test("an annotation of 200 kB is named in a message, not repeated", () => {
  const nodes = f3({ b1: { annotations: { "force-endpoint": "x".repeat(200_000) } } });
  const [first] = plan("a1", { nodes }).problems;
  assert.match(first?.message ?? "", /^cannot read annotation .*force-endpoint: "x{100}…";.{0,50}$/);
});

test("a forced endpoint without a port: the message shows how one is written", () => {
  const nodes = f3({ b1: { annotations: { "force-endpoint": "198.51.100.1" } } });
  const [first] = plan("a1", { nodes }).problems;
  assert.match(first?.message ?? "", /: "198\.51\.100\.1"; it is written like 203\.0\.113\.7:51820$/);
});

test("what a terminal would obey is escaped in messages", () => {
  const nodes = f3({ b1: { annotations: { "force-endpoint": "\u001b[2J\u009bA" } } });
  const [first] = plan("a1", { nodes }).problems;
  assert.match(first?.message ?? "", /: "\\u001b\[2J\?A";/);
});

test("a Peer with thousands of unreadable allowed IPs is told of in eleven lines", () => {
  const bad = peer("bad", { allowedIPs: Array.from({ length: 5_000 }, (_, i) => `no ${i}`) });
  const told = plan("a1", { peers: [bad, p1({ allowedIPs: ["10.5.0.1/24"] })] }).problems;
  const ofBad = told.filter(({ object }) => object.name === "bad");
  assert.equal(ofBad.filter(({ reason }) => reason === "peer-invalid").length, 11);
  assert.ok(ofBad.some(({ message }) => message === "4990 more of this kind"));
  assert.ok(told.some(({ object }) => object.name === "lap"));
});

test("without routes to internal IPs, a Peer cannot take one from its node", () => {
  const options = { routeInternalIP: false };
  const planned = plan("a1", { options, peers: [p1({ allowedIPs: ["10.0.1.2/32", "10.5.0.1/32"] })] });
  assert.deepEqual(allowedIPs(planned)[KP], ["10.5.0.1/32"]);
  assert.ok(routes(planned).every((route) => !route.startsWith("10.0.1.2/32")));
  assert.deepEqual(problems(planned), ["Peer lap: duplicate-prefix"]);
  const shared = f3({ b1: { internalIP: "10.0.1.2/24" } });
  assert.deepEqual(problems(plan("a1", { nodes: shared, options })), []);
});

test("without routes to internal IPs, one in the subnet is told all the same", () => {
  const nodes = f3({ b1: { internalIP: "10.4.7.7/24" } });
  const planned = plan("a1", { nodes, options: { routeInternalIP: false } });
  assert.deepEqual(problems(planned), ["Option subnet: subnet-overlaps"]);
});

test("two sites that number their hosts alike: inside a location the number is its own host's, not the other site's", () => {
  const nodes = f3({ b1: { internalIP: "10.0.1.1/24" }, a1: { internalIP: "10.0.1.3/24" } });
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

test("an internal IP, a Peer or a location inside a host's own pod CIDR does not lead its pods' packets away", () => {
  const nodes = f3({ a1: { internalIP: "10.244.2.5/32" } });
  const peers = [p1({ allowedIPs: ["10.244.2.6/32"] })];
  const planned = plan("b1", { nodes, peers });
  assert.ok(routes(planned).every((route) => !route.startsWith("10.244.2.")));
  assert.deepEqual(problems(planned), ["Peer lap: peer-overlaps-mesh"]);
  assert.ok(planned.nested.some(({ inner }) => inner.text === "10.244.2.5/32"));
  const closed = [...unreachable(planned), ...set(planned, "remote_internal")];
  assert.ok(!closed.includes("10.244.2.6/32"), "nor is a pod cut off for a Peer that claims its address");
});

test("K-15: two Peers with one prefix: the first by name keeps it, and the other is told", () => {
  const other = peer("other", { publicKey: key(90), allowedIPs: ["10.5.0.1/32"] });
  for (const nodes of [f3(), f3().map((node, i) => (i === 2 ? withoutOurAgent(node) : node))]) {
    const planned = plan("a1", { nodes, peers: [other, p1()] });
    assert.deepEqual(allowedIPs(planned)[KP], ["10.5.0.1/32"]);
    assert.ok(problems(planned).includes("Peer other: duplicate-prefix"));
  }
});

test("a Peer that is left out for its key takes no prefix from another", () => {
  const thief = peer("a thief", { publicKey: K3, allowedIPs: ["10.5.0.1/32", "10.6.0.0/16"] });
  for (const hostname of ["a1", "a2", "b1"]) {
    const without = plan(hostname, { peers: [p1()] });
    const planned = plan(hostname, { peers: [thief, p1()] });
    assert.deepEqual(allowedIPs(planned), allowedIPs(without));
    assert.deepEqual(routes(planned), routes(without));
    assert.deepEqual(problems(planned), ["Peer a thief: duplicate-key"]);
  }
});

function withoutOurAgent(node: NodeObject): NodeObject {
  const { [AGENT_ANNOTATION]: _, ...annotations } = node.metadata.annotations ?? {};
  return { ...node, metadata: { ...node.metadata, annotations } };
}

test("two sites have one number for their leaders: who does not own it sends from its tunnel address, which others take from it", () => {
  const nodes = f3({ b1: { internalIP: "10.0.1.1/24" } });
  assert.ok(routes(plan("b1", { nodes })).includes("10.244.0.0/24 via 10.4.0.1 mesh"));
  assert.ok(routes(plan("b1")).includes("10.244.0.0/24 via 10.4.0.1 mesh src 10.0.2.1"));
});
