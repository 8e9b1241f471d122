/** The node under test is a1. Every location has two gateways. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { versionWithLevel } from "../../mesh/fixtures.test-kit.ts";
import { AGENT_ANNOTATION, agentAnnotation, type NodeObject } from "../../mesh/index.ts";
import { keyOf, nodeOf, peerOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

function gateway(name: string, id: number): NodeObject {
  const node = nodeOf({
    name,
    location: name.slice(0, 1).toUpperCase(),
    podCIDR: `10.244.${id}.0/24`,
    key: keyOf(id),
    endpoint: `203.0.113.${id}:51820`,
    internalIP: `10.0.${name.startsWith("a") ? 1 : 2}.${id}/24`,
  });
  return {
    ...node,
    metadata: { ...node.metadata, annotations: { ...node.metadata.annotations, ...checkIn() } },
  };
}

function checkIn() {
  const now = Math.floor(Date.now() / 1000);
  return {
    [AGENT_ANNOTATION]: agentAnnotation(versionWithLevel("other"), now),
    "kilo.squat.ai/last-seen": String(now),
  };
}

describe("standby tunnels", () => {
  let harness: AgentHarness;

  beforeEach(mockTimers);
  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  /** @param neighbour leads if its name precedes a1 */
  function create(neighbour: string): void {
    const own = nodeOf({ name: "a1", location: "A", podCIDR: "10.244.0.0/24" });
    const endpoint = { dnsOrIP: { ip: "192.0.2.1" }, port: 51820 };
    harness = new AgentHarness({
      nodes: [own, gateway(neighbour, 2), gateway("b1", 3), gateway("b2", 4)],
      peers: [peerOf("office", { publicKey: keyOf(5), allowedIPs: ["10.5.0.1/32"], endpoint })],
    });
    harness.cluster.othersLive = false;
  }

  async function advance(seconds: number): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 10) {
      for (const name of [...harness.cluster.nodes.keys()])
        if (name !== "a1") harness.cluster.annotate(name, checkIn());
      await harness.advance(10_000);
    }
  }

  it("are not silent peers, until a failover needs them", async () => {
    create("a2");
    harness.peersAnswer = false;
    await harness.converge();
    assert.deepEqual(harness.tunnels.unresponsive, new Set([keyOf(3), keyOf(5)]));
    void harness.agent.setClaims(new Map([["b2", 1]]));
    await advance(10);
    assert.deepEqual(harness.tunnels.unresponsive, new Set([keyOf(4), keyOf(5)]));
  });

  it("get few handshakes and polls while they are down, and a Peer that uses the leader gets none", async () => {
    create("a0");
    harness.peersAnswer = false;
    await harness.converge();
    await advance(30);
    assert.equal(harness.metric("kilomesh_silent_peers"), 0);
    assert.deepEqual(new Set(harness.handshakeRetries.flat()), new Set([keyOf(3), keyOf(4)]));

    const retries = harness.handshakeRetries.length;
    const { host } = harness;
    const readDevice = host.readDevice.bind(host);
    let polls = 0;
    host.readDevice = () => {
      polls += 1;
      return readDevice();
    };
    await advance(60);
    assert.equal(harness.handshakeRetries.length, retries);
    assert.ok(polls <= 30, `${polls} polls in a minute`);
  });

  it("that cannot be set up leave the node ready, and make it a follower after 30 s", async () => {
    create("a0");
    harness.host.failWhen((operation) =>
      operation === "set kilo0 up" ? new Error("port in use") : undefined,
    );
    harness.agent.start();
    await advance(10);
    const reasons = () => harness.agent.status.mesh?.problems.map(({ reason }) => reason);
    assert.deepEqual([harness.agent.status.notReady, reasons()], [[], ["standby-failed"]]);
    assert.notEqual(harness.cluster.annotationOf("a1", "key"), undefined);
    await advance(60);
    assert.deepEqual([harness.agent.status.notReady, reasons()], [[], []]);
    assert.deepEqual(harness.agent.topology?.own?.gateways, []);
  });
});
