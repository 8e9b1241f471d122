/** A change to one node or Peer takes effect promptly, and never disturbs the sessions of others. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { type Address, parseAddress } from "../../ip/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import { keyOf, nodeOf, peerOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers, threeNodes } from "../testing/harness.test-kit.ts";

const LAPTOP = keyOf(9);

describe("a single change in the cluster", () => {
  let harness: AgentHarness;
  let applies: number;

  beforeEach(async () => {
    mockTimers();
    harness = new AgentHarness({
      nodes: [
        ...threeNodes(),
        nodeOf({
          name: "d1",
          location: "D",
          podCIDR: "10.244.4.0/24",
          key: keyOf(5),
          endpoint: "203.0.113.4:51820",
          internalIP: "10.0.4.1/24",
        }),
      ],
      peers: [peerOf("lap", { publicKey: LAPTOP, allowedIPs: ["10.5.0.1/32"] })],
    });
    await harness.converge();
    applies = harness.applied.length;
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  /** The WireGuard peers that were changed since the test began. */
  function touched(): PublicKey[] {
    return [...new Set(harness.touchedSince(applies))];
  }

  it("adds only the new peer when a node joins in a new location", async () => {
    const before = harness.device.peers;
    harness.cluster.setNode(
      nodeOf({
        name: "e1",
        location: "E",
        podCIDR: "10.244.5.0/24",
        key: keyOf(6),
        endpoint: "203.0.113.5:51820",
        internalIP: "10.0.5.1/24",
      }),
    );
    await harness.advance(2_000);
    assert.deepEqual(touched(), [keyOf(6)]);
    for (const peer of before)
      assert.deepEqual(harness.peer(peer.publicKey), peer, "untouched, in every field");
  });

  it("removes only that peer when a node leaves", async () => {
    harness.cluster.removeNode("d1");
    await harness.advance(2_000);
    assert.deepEqual(touched(), [keyOf(5)]);
    assert.equal(harness.peer(keyOf(5)), undefined);
  });

  it("changes no peer when a node joins the local location", async () => {
    harness.cluster.setNode(
      nodeOf({
        name: "a3",
        location: "A",
        podCIDR: "10.244.3.0/24",
        key: keyOf(7),
        endpoint: "10.0.1.3:51820",
        internalIP: "10.0.1.3/24",
      }),
    );
    await harness.advance(2_000);
    assert.deepEqual(touched(), []);
    assert.ok(
      [...harness.host.kernel.routes.values()].some(
        ({ route }) => route.destination.text === "10.244.3.0/24",
      ),
    );
  });

  it("updates one field of one peer in one call when an endpoint changes", async () => {
    const before = harness.host.mutations;
    harness.cluster.annotate("b1", { "kilo.squat.ai/endpoint": "203.0.113.77:51820" });
    await harness.advance(2_000);
    assert.equal(harness.endpointOf(keyOf(3)), "203.0.113.77:51820");
    assert.equal(harness.host.mutations - before, 1);
    const [change] = harness.applied.slice(applies);
    assert.deepEqual(Object.keys(change?.device?.peers[0] ?? {}).sort(), ["endpoint", "kind", "publicKey"]);
    assert.deepEqual(touched(), [keyOf(3)]);
  });

  it("touches only that peer when a Peer is created, updated and deleted", async () => {
    const other = keyOf(10);
    harness.cluster.setPeer(peerOf("other", { publicKey: other, allowedIPs: ["10.5.0.2/32"] }));
    await harness.advance(2_000);
    assert.ok(harness.peer(other));
    harness.cluster.setPeer(peerOf("other", { publicKey: other, allowedIPs: ["10.5.0.3/32"] }));
    await harness.advance(2_000);
    harness.cluster.removePeer("other");
    await harness.advance(2_000);
    assert.equal(harness.peer(other), undefined);
    assert.deepEqual(touched(), [other]);
  });

  it("changes nothing when all nodes check in", async () => {
    const before = harness.host.mutations;
    harness.cluster.checkInOthers();
    await harness.advance(2_000);
    assert.equal(harness.host.mutations, before);
  });

  it("touches only the old and new leader when another location's leader changes", async () => {
    harness.cluster.setNode(
      nodeOf({
        name: "b0",
        location: "B",
        podCIDR: "10.244.6.0/24",
        key: keyOf(8),
        endpoint: "203.0.113.6:51820",
        internalIP: "10.0.2.2/24",
        annotations: { leader: "true" },
      }),
    );
    await harness.advance(2_000);
    assert.deepEqual(touched().sort(), [keyOf(3), keyOf(8)].sort());
  });

  it("sends to a peer's new endpoint at once, to open the local NAT for it", async () => {
    const move = (endpoint: string) => harness.cluster.annotate("b1", { "kilo.squat.ai/endpoint": endpoint });
    move("203.0.113.8:51820");
    await harness.advance(2_000);
    assert.deepEqual(harness.announced, [], "without a keepalive there is no NAT mapping to keep open");
    harness.cluster.annotate("a1", { "kilo.squat.ai/persistent-keepalive": "25" });
    await harness.advance(2_000);
    move("203.0.113.9:51820");
    await harness.advance(2_000);
    assert.deepEqual(harness.announced, [[keyOf(3)]]);
  });

  it("applies a changed keepalive annotation without a restart", async () => {
    harness.cluster.annotate("a1", { "kilo.squat.ai/persistent-keepalive": "25" });
    await harness.advance(1_000);
    for (const name of [3, 5]) assert.equal(harness.peer(keyOf(name))?.persistentKeepalive, 25);
    assert.equal(harness.peer(LAPTOP)?.persistentKeepalive, 0, "a Peer has its own keepalive");
  });

  it("keeps an endpoint that WireGuard learned across resyncs", async () => {
    harness.receiveHandshake(keyOf(3), "203.0.113.9:40001");
    await harness.advance(95_000);
    assert.equal(harness.endpointOf(keyOf(3)), "203.0.113.9:40001");
    assert.deepEqual(touched(), []);
  });

  it("keeps a node that declares no endpoint as a peer without one", async () => {
    harness.cluster.annotate("b1", {
      "kilo.squat.ai/endpoint": "",
      "kilo.squat.ai/force-endpoint": "-",
      "kilo.squat.ai/persistent-keepalive": "10",
    });
    const fresh = new AgentHarness({ nodes: [...harness.cluster.nodes.values()].map(withoutOwn) });
    await fresh.converge();
    assert.equal(fresh.endpointOf(keyOf(3)), undefined);
    assert.ok(fresh.peer(keyOf(3)), "it is a member");
    await fresh.agent.stop();
  });

  it("reports an invalid Peer once and changes no other peer", async () => {
    harness.cluster.setPeer(peerOf("broken", { publicKey: "not a key", allowedIPs: ["10.5.0.9/32"] }));
    await harness.advance(95_000);
    assert.deepEqual(touched(), []);
    assert.deepEqual(harness.agent.status.notReady, []);
    const logged = harness.warnings().filter(({ object }) => object === "Peer/broken");
    assert.deepEqual(logged.map(({ msg }) => msg).sort(), ["peer-without-key"]);
    assert.equal(harness.metric('kilomesh_problems{reason="peer-without-key"}'), 1);
    harness.cluster.removePeer("broken");
    await harness.advance(2_000);
    const gone = harness.lines.filter(
      (line) => line.object === "Peer/broken" && String(line.msg).startsWith("no longer: "),
    );
    assert.equal(gone.length, 1);
    assert.equal(harness.metric('kilomesh_problems{reason="peer-without-key"}'), 0);
  });
});

describe("learned endpoints", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("publishes the endpoint of a node behind NAT within a second, and only once", async () => {
    const harness = new AgentHarness({ nodes: behindNat() });
    harness.peersAnswer = false;
    harness.agent.start();
    await harness.advance(5_000);
    const written = harness.cluster.writes.length;
    harness.receiveHandshake(keyOf(3), "198.18.0.9:4009");
    await harness.advance(1_200);
    assert.equal(harness.cluster.writes.length, written + 1);
    assert.deepEqual(JSON.parse(harness.cluster.annotationOf("a1", "discovered-endpoints") ?? ""), {
      [keyOf(3)]: { IP: "198.18.0.9", Port: 4009, Zone: "" },
    });
    await harness.advance(25_000);
    assert.equal(harness.cluster.writes.length, written + 1);
    await harness.agent.stop();
  });

  it("follows a silent laptop to the port that other nodes report, before the old session expires", async () => {
    const harness = new AgentHarness({
      nodes: threeNodes(),
      peers: [peerOf("lap", { publicKey: LAPTOP, allowedIPs: ["10.5.0.1/32"], persistentKeepalive: 10 })],
    });
    await harness.converge();
    harness.receiveHandshake(LAPTOP, "198.18.0.7:4007");
    await harness.advance(31_000);
    assert.match(harness.cluster.annotationOf("a1", "discovered-endpoints") ?? "", /4007/);
    harness.silentPeers.add(LAPTOP);
    harness.cluster.annotate("b1", {
      "kilo.squat.ai/discovered-endpoints": JSON.stringify({ [LAPTOP]: { IP: "198.18.0.7", Port: 5007 } }),
    });
    await harness.advance(61_000);
    assert.equal(harness.endpointOf(LAPTOP), "198.18.0.7:5007");
    assert.doesNotMatch(harness.cluster.annotationOf("a1", "discovered-endpoints") ?? "", /4007/);
    await harness.agent.stop();
  });

  it("keeps a silent peer's endpoint if other nodes have always reported a different port", async () => {
    const peers = [
      peerOf("lap", { publicKey: LAPTOP, allowedIPs: ["10.5.0.1/32"], persistentKeepalive: 10 }),
    ];
    const harness = new AgentHarness({ nodes: threeNodes(), peers });
    harness.cluster.annotate("b1", {
      "kilo.squat.ai/discovered-endpoints": JSON.stringify({ [LAPTOP]: { IP: "198.18.0.7", Port: 5007 } }),
    });
    await harness.converge();
    harness.receiveHandshake(LAPTOP, "198.18.0.7:4007");
    await harness.advance(61_000);
    harness.silentPeers.add(LAPTOP);
    await harness.advance(100_000);
    assert.equal(harness.endpointOf(LAPTOP), "198.18.0.7:4007");
    assert.match(harness.cluster.annotationOf("a1", "discovered-endpoints") ?? "", /4007/);
    await harness.agent.stop();
  });

  it("does not publish an endpoint without a handshake", async () => {
    const harness = new AgentHarness({ nodes: behindNat() });
    harness.peersAnswer = false;
    await harness.converge();
    await harness.advance(10_000);
    assert.equal(harness.cluster.annotationOf("a1", "discovered-endpoints"), "{}");
    await harness.agent.stop();
  });

  it("limits the extra handshake attempts to a peer that never responds", async () => {
    const harness = new AgentHarness();
    harness.peersAnswer = false;
    await harness.converge();
    await harness.advance(60_000);
    const calls = harness.handshakeRetries.flat().filter((key) => key === keyOf(3)).length;
    assert.ok(calls >= 4 && calls <= 12, `${calls} calls`);
    assert.equal(harness.metric("kilomesh_silent_peers"), 1);
    await harness.agent.stop();
  });
});

describe("a Peer with a DNS name", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("gets a changed address at once, and an unchanged answer writes nothing", async () => {
    let answer = "198.18.1.1";
    const harness = new AgentHarness({
      peers: [named("home.example")],
      resolve: () => addresses(answer),
    });
    await harness.converge();
    assert.equal(harness.endpointOf(LAPTOP), "198.18.1.1:51820");
    const before = harness.host.mutations;
    harness.agent.requestReconcile("name home.example");
    await harness.advance(60_000);
    assert.equal(harness.host.mutations, before);
    answer = "198.18.1.2";
    harness.agent.requestReconcile("name home.example");
    await harness.advance(1_000);
    assert.equal(harness.endpointOf(LAPTOP), "198.18.1.2:51820");
    assert.equal(harness.host.mutations - before, 1);
    await harness.agent.stop();
  });

  it("is configured without an endpoint and reported if the name does not resolve", async () => {
    const harness = new AgentHarness({ peers: [named("nowhere.example")] });
    await harness.converge();
    assert.ok(harness.peer(keyOf(3)));
    assert.ok(harness.peer(LAPTOP));
    assert.equal(harness.endpointOf(LAPTOP), undefined);
    assert.equal(harness.warnings().filter(({ msg }) => msg === "name-unresolved").length, 1);
    await harness.agent.stop();
  });
});

function named(dns: string) {
  return peerOf("home", {
    publicKey: LAPTOP,
    allowedIPs: ["10.5.0.1/32"],
    endpoint: { dnsOrIP: { dns }, port: 51820 },
  });
}

function addresses(...texts: readonly string[]): Address[] {
  return texts.map(parseAddress).filter((address) => address !== undefined);
}

function behindNat() {
  const [a1, a2] = threeNodes();
  assert.ok(a1 && a2);
  const b1 = nodeOf({
    name: "b1",
    location: "B",
    podCIDR: "10.244.2.0/24",
    key: keyOf(3),
    endpoint: "192.168.1.5:51820",
    internalIP: "192.168.1.5/24",
    keepalive: 10,
  });
  return [a1, a2, b1];
}

/** Resets the local node to its state before any agent ran. */
function withoutOwn(node: ReturnType<typeof nodeOf>) {
  const [own] = threeNodes();
  return node.metadata.name === "a1" && own !== undefined ? own : node;
}
