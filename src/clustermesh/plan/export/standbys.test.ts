/** Which standbys a target gets, and which gateway represents a location. */
import assert from "node:assert/strict";
import test from "node:test";
import { versionWithClaim, versionWithLevel } from "../../../mesh/fixtures.test-kit.ts";
import { agentAnnotation, readAcceptance } from "../../../mesh/index.ts";
import {
  A,
  A1,
  A2,
  allowedIPsByNode,
  B,
  B1,
  type NodeOptions,
  node,
  pair,
  planInput,
} from "../plan.test-kit.ts";

function withFailover(options: NodeOptions, { claim = 0, unschedulable = false } = {}) {
  const annotations = { ...options.annotations, "last-seen": "1" };
  const { metadata, spec, status } = node({ ...options, granularity: "location", annotations });
  const version = versionWithLevel("test");
  const agent = agentAnnotation(claim === 0 ? version : versionWithClaim(version, claim, ""), 1);
  return {
    metadata: { ...metadata, annotations: { ...metadata.annotations, "kilomesh.io/agent": agent } },
    spec: { ...spec, unschedulable },
    status,
  };
}

const STANDBY = { ...A2, wireguardIP: undefined };
const a = { ...A, nodes: [withFailover(A1), withFailover(STANDBY)] };
const b = { ...B, nodes: [withFailover(B1)] };

test("a standby has one address in the upper half of the subnet, and the leader's Peer is unchanged", () => {
  const { a1, a2 = [] } = allowedIPsByNode(a, b);
  assert.match(a2.join(), /^10\.1\.255\.(1[2-9]|2\d)\d\/32$/);
  assert.deepEqual(allowedIPsByNode(a, B), { a1 });
});

test("a standby that the target does not accept is omitted without a problem", () => {
  const { acceptance } = readAcceptance({ a: "10.1.0.0/17,10.1.255.1/32,10.96.0.0/16,192.168.1.0/24" });
  const { peers, problems } = pair(planInput({ a, b: { ...b, accepts: acceptance } }), "a", "b");
  assert.deepEqual([[...peers.keys()], problems], [["mesh--a--a1"], []]);
});

test("a standby whose endpoint is routed through the leader is omitted", () => {
  const annotations = { "force-endpoint": "192.168.1.2:51820" };
  const nodes = [withFailover(A1), withFailover({ ...STANDBY, annotations })];
  assert.deepEqual(allowedIPsByNode({ ...a, nodes }, b), allowedIPsByNode(a, B));
});

test("a claimant without an endpoint replaces a failed gateway, but not a cordoned one", () => {
  const hidden = { ...STANDBY, external: [], annotations: { endpoint: "192.168.1.2:51820" } };
  const carrier = (unschedulable: boolean) => {
    const nodes = [withFailover(A1, { unschedulable }), withFailover(hidden, { claim: 1 })];
    const peers = Object.entries(allowedIPsByNode({ ...a, nodes }, b));
    return peers.find(([, allowedIPs]) => allowedIPs.includes("10.96.0.0/16"))?.[0];
  };
  assert.deepEqual([carrier(false), carrier(true)], ["a2", "a1"]);
});
