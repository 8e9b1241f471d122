/** Which peers a host waits for instead of initiating the handshake. */
import assert from "node:assert/strict";
import test from "node:test";
import { K1, K3, twoLocations } from "../fixtures.test-kit.ts";
import { plan } from "./plan.test-kit.ts";

const B_PRIVATE = { b1: { endpoint: "10.0.2.1:51820", internalIP: "10.0.2.1/24" } };
const A_PRIVATE = { a1: { endpoint: "10.0.1.1:51820", internalIP: "10.0.1.1/24" } };

test("a public node waits for a node with a private endpoint, even one without a keepalive", () => {
  assert.deepEqual([...plan("a1", { nodes: twoLocations(B_PRIVATE) }).inboundOnlyPeers], [K3]);
});

test("two nodes with private endpoints both initiate, because their networks may be connected", () => {
  const nodes = twoLocations({ ...B_PRIVATE, ...A_PRIVATE });
  assert.deepEqual([...plan("a1", { nodes }).inboundOnlyPeers], []);
  assert.deepEqual([...plan("b1", { nodes }).inboundOnlyPeers], []);
});

test("no node waits for a node with a public endpoint", () => {
  assert.deepEqual([...plan("a1", { nodes: twoLocations() }).inboundOnlyPeers], []);
  assert.ok(!plan("b1", { nodes: twoLocations(B_PRIVATE) }).inboundOnlyPeers.has(K1));
});
