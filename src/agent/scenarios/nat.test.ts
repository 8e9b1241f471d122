/**
 * Which peers get extra handshake attempts. A retry recreates the peer, which discards any session that the
 * peer has just initiated.
 */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import type { NodeObject } from "../../mesh/index.ts";
import { keyOf, nodeOf, peerOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

const HOME = keyOf(3);

describe("a joining node behind NAT", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("gets no handshake retries at its private address, and its endpoint is published once learned", async () => {
    const harness = new AgentHarness({ nodes: [own(), home()] });
    harness.peersAnswer = false;
    await harness.converge();
    await harness.advance(10_000);
    assert.equal(harness.endpointOf(HOME), "192.168.1.11:51820");
    assert.deepEqual(harness.handshakeRetries.flat(), []);

    harness.receiveHandshake(HOME, "198.18.0.7:4007");
    await harness.advance(1_500);
    assert.match(harness.cluster.annotationOf("a1", "discovered-endpoints") ?? "", /198\.18\.0\.7/);
    await harness.agent.stop();
  });

  it("gets handshake retries once another node has discovered its endpoint", async () => {
    const discovered = JSON.stringify({ [HOME]: { IP: "198.18.0.7", Port: 4007, Zone: "" } });
    const other = nodeOf({
      name: "c1",
      location: "C",
      podCIDR: "10.244.3.0/24",
      key: keyOf(4),
      endpoint: "203.0.113.4:51820",
      internalIP: "10.0.3.1/24",
      annotations: { "discovered-endpoints": discovered },
    });
    const harness = new AgentHarness({ nodes: [own(), home(), other] });
    harness.peersAnswer = false;
    await harness.converge();
    assert.equal(harness.endpointOf(HOME), "198.18.0.7:4007");
    assert.ok(harness.handshakeRetries.flat().includes(HOME));
    await harness.agent.stop();
  });

  it("gets handshake retries from a node that is also behind NAT, which may share its LAN", async () => {
    const harness = new AgentHarness({ nodes: [own(10), home()] });
    harness.host.changeExternally("links", ({ links }) => {
      const link = links.get("private");
      assert.ok(link);
      link.addresses = link.addresses.slice(0, 1);
    });
    harness.peersAnswer = false;
    await harness.converge();
    assert.equal(harness.cluster.annotationOf("a1", "endpoint"), "10.0.1.1:51820");
    assert.ok(harness.handshakeRetries.flat().includes(HOME));
    await harness.agent.stop();
  });
});

describe("a node of another cluster, behind NAT", () => {
  const peer = peerOf("mesh--two--b1", {
    publicKey: HOME,
    allowedIPs: ["10.12.1.0/24"],
    persistentKeepalive: 25,
  });
  let harness: AgentHarness;

  beforeEach(async () => {
    mockTimers();
    harness = new AgentHarness({ nodes: [own()], peers: [peer] });
    harness.peersAnswer = false;
    await harness.converge();
  });
  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("gets no handshake retries, which could end the session that it is initiating", async () => {
    await harness.advance(10_000);
    assert.equal(harness.endpointOf(HOME), undefined);
    assert.deepEqual(harness.handshakeRetries.flat(), []);
  });

  it("is contacted at its last endpoint when its Peer is recreated, because it still uses the old session", async () => {
    harness.receiveHandshake(HOME, "198.18.0.7:4007");
    await harness.advance(2_000);
    harness.cluster.removePeer(peer.metadata.name);
    await harness.advance(20_000);
    assert.equal(harness.peer(HOME), undefined);
    harness.cluster.setPeer(peer);
    await harness.advance(1_000);
    assert.equal(harness.endpointOf(HOME), "198.18.0.7:4007");
    assert.ok(harness.handshakeRetries.flat().includes(HOME));
  });

  it("is contacted at the new endpoint if the recreated Peer has one", async () => {
    harness.receiveHandshake(HOME, "198.18.0.7:4007");
    await harness.advance(2_000);
    harness.cluster.removePeer(peer.metadata.name);
    await harness.advance(20_000);
    const endpoint = { dnsOrIP: { ip: "203.0.113.9" }, port: 51820 };
    harness.cluster.setPeer({ ...peer, spec: { ...peer.spec, endpoint } });
    await harness.advance(1_000);
    assert.equal(harness.endpointOf(HOME), "203.0.113.9:51820");
  });
});

function own(keepalive?: number): NodeObject {
  return nodeOf({ name: "a1", location: "A", podCIDR: "10.244.0.0/24", keepalive });
}

function home(): NodeObject {
  return nodeOf({
    name: "b1",
    location: "B",
    podCIDR: "10.244.2.0/24",
    key: HOME,
    endpoint: "192.168.1.11:51820",
    internalIP: "192.168.1.11/24",
    keepalive: 5,
  });
}
