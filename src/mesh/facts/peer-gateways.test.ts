import assert from "node:assert/strict";
import test from "node:test";
import { KP } from "../fixtures.test-kit.ts";
import { CLUSTERMESH_LABELS } from "../names.ts";
import { readAcceptance } from "./acceptance.ts";
import { peerFacts } from "./peer.ts";
import { isStandbyPeer, MAX_PEER_GATEWAYS, PEER_ANNOTATIONS, witnessPeers } from "./peer-gateways.ts";

const { gateways, segment, probeAddress } = PEER_ANNOTATIONS;
const FROM_B = { [CLUSTERMESH_LABELS.source]: "b" };
const { acceptance } = readAcceptance({ b: "10.2.0.0/16" });

function read(annotations: Record<string, string>, allowedIPs = ["10.2.0.1/32"], labels = {}) {
  const metadata = { name: "p", annotations, labels };
  const { facts, problems } = peerFacts({ metadata, spec: { publicKey: KP, allowedIPs } }, acceptance);
  return { facts, messages: problems.map(({ message }) => message) };
}

test("invalid gateway names are ignored and reported", () => {
  const { facts, messages } = read({ [gateways]: "a-1, b.example ,,Not a name" });
  assert.deepEqual(facts.gateways, ["a-1", "b.example"]);
  assert.deepEqual(messages, ['kilomesh.io/gateways: "Not a name" is not a node name']);
});

test("the number of gateway names is bounded", () => {
  const { facts, messages } = read({ [gateways]: "n,".repeat(50_000) });
  assert.equal(facts.gateways.length, MAX_PEER_GATEWAYS);
  assert.deepEqual(messages, ["kilomesh.io/gateways: only the first 1000 names are used"]);
});

test("only the ClusterMesh Peer that carries its segment's tunnel address is a witness", () => {
  const annotations = { [segment]: "10.2.0.1", [probeAddress]: "10.2.200.1" };
  const leader = read(annotations, ["10.2.0.1/32", "10.2.200.1/32"], FROM_B).facts;
  const standby = read(annotations, ["10.2.200.1/32"], FROM_B).facts;
  const laptop = read(annotations, ["10.2.0.1/32"]).facts;
  assert.deepEqual(witnessPeers([leader, standby, laptop]), [leader]);
  assert.deepEqual([leader, standby, laptop].map(isStandbyPeer), [false, true, false]);
});

test("addresses that the cluster does not accept are not used", () => {
  const annotations = { [segment]: "10.9.0.1", [probeAddress]: "10.9.200.1" };
  const { facts } = read(annotations, ["10.2.1.0/24", "10.9.0.1/32", "10.9.200.1/32"], FROM_B);
  assert.deepEqual([facts.probeAddress, witnessPeers([facts])], [undefined, []]);
});

test("an invalid address is reported", () => {
  const { messages } = read({ [segment]: "x" }, undefined, FROM_B);
  assert.deepEqual(messages, ['kilomesh.io/segment: "x" is not an IP address']);
});
