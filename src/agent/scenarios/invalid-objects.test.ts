/** A running agent converges despite invalid objects, and reports each of them once. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import type { NodeObject } from "../../mesh/index.ts";
import { problemKey } from "../../status/index.ts";
import { keyOf, nodeOf, peerOf } from "../testing/fake-cluster.test-kit.ts";
import {
  AgentHarness,
  type LogLine,
  mockTimers,
  restoreTimers,
  threeNodes,
} from "../testing/harness.test-kit.ts";

/** The problems expected for each object. */
const REASONS: Readonly<Record<string, readonly string[]>> = {
  "Node/no-cidr": ["node-without-pod-cidr"],
  "Node/no-endpoint": ["annotation-invalid", "node-without-endpoint"],
  "Node/no-key": ["annotation-invalid", "node-without-key"],
  "Node/same-cidr": ["duplicate-prefix"],
  "Node/stale": ["node-stale"],
  "Peer/bits": ["host-bits-masked"],
  "Peer/no-ips": ["peer-invalid", "peer-without-allowed-ips"],
  "Peer/no-key": ["peer-without-key"],
  "Peer/no-name": ["name-unresolved"],
  "Peer/same-key": ["duplicate-key"],
};

function badNodes(): NodeObject[] {
  const good = { location: "C", endpoint: "192.0.2.1:51820", internalIP: "10.0.3.1/24" };
  return [
    nodeOf({ ...good, name: "no-cidr", key: keyOf(20) }),
    nodeOf({ ...good, name: "no-endpoint", key: keyOf(21), podCIDR: "10.244.21.0/24", endpoint: "nonsense" }),
    nodeOf({
      ...good,
      name: "no-key",
      key: keyOf(22),
      podCIDR: "10.244.22.0/24",
      annotations: { key: "AAAA" },
    }),
    nodeOf({ ...good, name: "same-cidr", key: keyOf(23), podCIDR: "10.244.2.0/24" }),
    nodeOf({
      ...good,
      name: "stale",
      key: keyOf(24),
      podCIDR: "10.244.24.0/24",
      annotations: { "last-seen": "1700000000" },
    }),
  ].map((node) => (node.metadata.name === "stale" ? withAgentOf(node, 1_700_000_000) : node));
}

function withAgentOf(node: NodeObject, lastSeen: number): NodeObject {
  const annotations = { ...node.metadata.annotations, "kilomesh.io/agent": `1.0.0 ${lastSeen}` };
  return { ...node, metadata: { ...node.metadata, annotations } };
}

function badPeers() {
  return [
    peerOf("bits", { publicKey: keyOf(30), allowedIPs: ["10.30.0.7/24"] }),
    peerOf("no-ips", { publicKey: keyOf(31), allowedIPs: ["nonsense"] }),
    peerOf("no-key", { publicKey: "nonsense", allowedIPs: ["10.32.0.0/24"] }),
    peerOf("no-name", {
      publicKey: keyOf(33),
      allowedIPs: ["10.33.0.0/24"],
      endpoint: { dnsOrIP: { dns: "nowhere.example" }, port: 51820 },
    }),
    peerOf("same-key", { publicKey: keyOf(3), allowedIPs: ["10.34.0.0/24"] }),
  ];
}

describe("an agent with ten invalid objects", () => {
  let harness: AgentHarness;
  beforeEach(async () => {
    mockTimers();
    harness = new AgentHarness({
      nodes: [...threeNodes(), ...badNodes()],
      peers: [...badPeers(), peerOf("lap", { publicKey: keyOf(40), allowedIPs: ["10.5.0.1/32"] })],
    });
    harness.cluster.othersLive = false;
    await harness.converge();
  });
  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("configures the valid objects and the usable parts of the invalid ones", () => {
    const peers = harness.device.peers.map(({ publicKey }) => publicKey);
    assert.deepEqual(peers.sort(), [keyOf(3), keyOf(23), keyOf(30), keyOf(33), keyOf(40)].sort());
    const allowedIPs = harness.peer(keyOf(3))?.allowedIPs.map(({ text }) => text);
    assert.ok(allowedIPs?.includes("10.244.2.0/24"), `${allowedIPs}`);
  });

  it("logs each problem once, with object, reason and message", () => {
    assert.deepEqual(loggedProblems(harness.lines), expectedProblems());
    for (const { message } of objectWarnings(harness.lines)) assert.ok(String(message).length > 10);
  });

  it("does not log them again in later reconciles or after a relist", async () => {
    await harness.advance(25_000);
    await harness.reconnect();
    for (const name of ["bits", "no-ips"]) harness.agent.requestReconcile(`peer ${name}`);
    await harness.advance(25_000);
    assert.deepEqual(loggedProblems(harness.lines), expectedProblems());
  });

  it("counts current problems in a gauge and all occurrences in a counter", async () => {
    assert.equal(harness.metric('kilomesh_problems{reason="annotation-invalid"}'), 2);
    assert.equal(harness.metric('kilomesh_problems_total{reason="annotation-invalid"}'), 2);
    assert.match(harness.metrics.registry.render(), /^kilomesh_problems_total\{reason="self-gateway"\} 0$/m);
    harness.cluster.removeNode("no-key");
    harness.cluster.removePeer("no-key");
    await harness.advance(2_000);
    assert.equal(harness.metric('kilomesh_problems{reason="annotation-invalid"}'), 1);
    assert.equal(harness.metric('kilomesh_problems_total{reason="annotation-invalid"}'), 2);
    const gone = harness.lines.filter(({ msg }) => msg.startsWith("no longer: "));
    assert.deepEqual(gone.map(({ msg, object }) => `${object} ${msg}`).sort(), [
      "Node/no-key no longer: annotation-invalid",
      "Node/no-key no longer: node-without-key",
      "Peer/no-key no longer: peer-without-key",
    ]);
    harness.cluster.setPeer(peerOf("no-key", {}));
    await harness.advance(2_000);
    assert.equal(harness.metric('kilomesh_problems_total{reason="peer-without-key"}'), 2);
  });

  it("lists the same problems in its status as in its log", () => {
    const keys = harness.agent.status.mesh?.problems.map(problemKey).sort();
    assert.deepEqual(
      keys,
      expectedProblems().map((text) => text.replace(" ", "/")),
    );
  });
});

describe("an agent with thousands of invalid objects", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("logs the first thousand and an overflow notice, and counts all of them", async () => {
    const peers = Array.from({ length: 3_000 }, (_, i) => peerOf(`p${i}`, { publicKey: "nonsense" }));
    const harness = new AgentHarness({ peers });
    await harness.converge();
    await harness.advance(60_000);
    assert.equal(objectWarnings(harness.lines).length, 1_000);
    const overflow = harness.warnings().filter(({ limit }) => limit === 1_000);
    assert.equal(overflow.length, 1);
    assert.equal(harness.metric('kilomesh_problems{reason="peer-without-key"}'), 3_000);
    assert.equal(harness.metric('kilomesh_problems_total{reason="peer-without-key"}'), 3_000);
    assert.ok(harness.peer(keyOf(3)));
    await harness.agent.stop();
  });

  it("logs one short line for a Peer with 9,000 invalid entries", async () => {
    const allowedIPs = Array.from({ length: 9_000 }, (_, i) => `nonsense ${i}`);
    const harness = new AgentHarness({
      peers: [peerOf("lap", { publicKey: keyOf(40), allowedIPs: [...allowedIPs, "10.5.0.1/32"] })],
    });
    await harness.converge();
    const [line, ...more] = objectWarnings(harness.lines);
    assert.deepEqual(more, []);
    assert.equal(line?.msg, "peer-invalid");
    assert.ok(JSON.stringify(line).length < 1_000);
    assert.ok(harness.peer(keyOf(40)), "the valid entry is still used");
    await harness.agent.stop();
  });
});

function objectWarnings(lines: readonly LogLine[]): LogLine[] {
  return lines.filter(({ level, object }) => level === "warn" && object !== undefined);
}

/** `Kind/name reason`, sorted. */
function loggedProblems(lines: readonly LogLine[]): string[] {
  return objectWarnings(lines)
    .map(({ msg, object }) => `${object} ${msg}`)
    .sort();
}

function expectedProblems(): string[] {
  return Object.entries(REASONS)
    .flatMap(([object, reasons]) => reasons.map((reason) => `${object} ${reason}`))
    .sort();
}
