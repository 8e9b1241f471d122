/** The data plane survives outages of the API server and of the agents. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, test } from "node:test";
import type { NodeObject } from "../../mesh/index.ts";
import { keyOf, nodeOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers, threeNodes } from "../testing/harness.test-kit.ts";

describe("an agent during an API server outage", () => {
  let harness: AgentHarness;

  beforeEach(async () => {
    mockTimers();
    harness = new AgentHarness({ nodes: withKeepalive(threeNodes()) });
    await harness.converge();
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  for (const seconds of [35, 55, 90, 3_600]) {
    it(`removes nothing and stays ready through an outage of ${seconds} s`, async () => {
      await harness.advance(28_000);
      harness.agent.requestReconcile("out of step with the others' check-ins");
      const before = harness.host.mutations;
      harness.cluster.connection = "down";
      await harness.advance(seconds * 1_000);
      assert.equal(harness.host.mutations, before);
      assert.deepEqual(harness.agent.status.notReady, []);
      await harness.reconnect();
      await harness.advance(90_000);
      assert.equal(harness.host.mutations, before);
      assert.deepEqual(harness.agent.status.notReady, []);
    });
  }

  it("removes no node when its own check-in succeeds before those of the others", async () => {
    await harness.advance(25_000);
    const before = harness.host.mutations;
    harness.cluster.connection = "down";
    await harness.advance(90_000);
    harness.cluster.othersLive = false;
    harness.cluster.connection = "watch-down";
    await harness.advance(10_000);
    await harness.reconnect();
    await harness.advance(10_000);
    assert.equal(harness.host.mutations, before);
  });

  for (const seconds of [31, 40, 50, 57]) {
    it(`removes no node when it checks in first after an API server restart of ${seconds} s`, async () => {
      harness.cluster.othersLive = false;
      await nextCheckIn(harness);
      await harness.advance(5_000);
      harness.cluster.checkInOthers();
      await nextCheckIn(harness);
      await harness.advance(2_000);
      const before = harness.host.mutations;
      harness.cluster.connection = "down";
      await harness.advance(seconds * 1_000);
      await harness.reconnect();
      await harness.advance(5_000);
      harness.cluster.othersLive = true;
      harness.cluster.checkInOthers();
      await harness.advance(60_000);
      assert.equal(harness.host.mutations, before);
    });
  }

  it("removes no node and writes only every 30 s while writes succeed but the watch is down", async () => {
    const before = harness.host.mutations;
    const written = harness.cluster.writes.length;
    harness.cluster.connection = "watch-down";
    harness.receiveHandshake(keyOf(3), "203.0.113.1:4000");
    for (let second = 0; second < 300; second++) {
      harness.agent.requestReconcile("a peer");
      await harness.advance(1_000);
    }
    assert.equal(harness.host.mutations, before);
    assert.match(harness.cluster.annotationOf("a1", "discovered-endpoints") ?? "", /203\.0\.113\.1/);
    assert.ok(
      harness.cluster.writes.length - written <= 12,
      `${harness.cluster.writes.length - written} writes`,
    );
    await harness.reconnect();
    await harness.advance(60_000);
    assert.equal(harness.host.mutations, before);
  });

  it("checks in although the API server is up for only two seconds at a time", async () => {
    for (let times = 0; times < 8; times++) {
      harness.cluster.connection = "down";
      await harness.advance(15_000);
      await harness.reconnect();
      await harness.advance(1_000);
      const age = Date.now() / 1000 - lastWrite(harness);
      assert.ok(age < 45, `the last check-in is ${age} s old`);
    }
  });

  it("retries failed writes and logs the failure once", async () => {
    harness.cluster.connection = "down";
    const tried = harness.cluster.attempts;
    await harness.advance(300_000);
    assert.ok(harness.cluster.attempts - tried >= 30, `${harness.cluster.attempts - tried} tries`);
    assert.ok(harness.cluster.attempts - tried <= 400, `${harness.cluster.attempts - tried} tries`);
    assert.equal(harness.warnings().filter(({ msg }) => /cannot update the local Node/.test(msg)).length, 1);
    await harness.reconnect();
    await harness.advance(11_000);
    assert.equal(harness.cluster.annotationOf("a1", "last-seen"), String(lastWrite(harness)));
    assert.ok(Date.now() / 1000 - lastWrite(harness) < 15, "it checked in again");
  });

  it("removes no node when a second outage falls in the grace period of the first", async () => {
    const before = harness.host.mutations;
    for (const seconds of [90, 40, 40]) {
      harness.cluster.connection = "down";
      await harness.advance(seconds * 1_000);
      await harness.reconnect("writes-down");
    }
    assert.equal(harness.host.mutations, before);
    await harness.reconnect();
    harness.cluster.checkInOthers();
    await harness.advance(90_000);
    assert.equal(harness.host.mutations, before);
  });

  for (const offset of [1, 29]) {
    it(`removes no live node when all check-ins are rejected from ${offset} s after the last one`, async () => {
      await harness.advance(offset * 1_000);
      const before = harness.host.mutations;
      harness.cluster.connection = "writes-down";
      for (let second = 0; second < 180; second++) {
        harness.cluster.annotate("b1", { "another.io/status": String(second) });
        await harness.advance(1_000, 500);
      }
      assert.equal(harness.host.mutations, before);
      assert.deepEqual(harness.agent.status.notReady, []);
      harness.cluster.othersLive = false;
      harness.cluster.connection = "up";
      await harness.advance(25_000);
      assert.equal(harness.host.mutations, before, "others need a moment to check in again");
      harness.cluster.checkInOthers();
      await harness.advance(65_000);
      assert.ok(harness.peer(keyOf(3)));
      await harness.advance(40_000);
      assert.equal(harness.peer(keyOf(3)), undefined, "a node that died meanwhile is removed");
    });
  }

  it("removes nothing when the API server hangs with its connections open", async () => {
    const before = harness.host.mutations;
    harness.cluster.connection = "down";
    for (let second = 0; second < 120; second++) {
      harness.agent.requestReconcile("drift");
      await harness.advance(1_000);
    }
    assert.equal(harness.host.mutations, before);
  });

  it("removes a node that died during the outage a minute after it ends", async () => {
    harness.cluster.connection = "down";
    await harness.advance(90_000);
    harness.cluster.removeNode("a2");
    harness.cluster.othersLive = false;
    await harness.reconnect();
    assert.ok(harness.peer(keyOf(3)), "b1 is in its grace period");
    await harness.advance(91_000);
    assert.equal(harness.peer(keyOf(3)), undefined);
  });

  it("does not revive a node that was dead before the outage", async () => {
    harness.cluster.othersLive = false;
    await harness.advance(95_000);
    assert.equal(harness.peer(keyOf(3)), undefined);
    const before = harness.host.mutations;
    harness.cluster.connection = "down";
    await harness.advance(90_000);
    await harness.reconnect();
    await harness.advance(30_000);
    assert.equal(harness.peer(keyOf(3)), undefined);
    assert.equal(harness.host.mutations, before);
  });
});

describe("an agent whose clock is an hour off", () => {
  afterEach(() => restoreTimers());

  for (const othersAhead of [-3_600, 3_600]) {
    it(`keeps its mesh, reports the skew and detects dead nodes with other clocks ${othersAhead} s ahead`, async () => {
      mockTimers();
      const harness = new AgentHarness({ nodes: withKeepalive(threeNodes()) });
      harness.cluster.othersAhead = othersAhead;
      harness.cluster.checkInOthers();
      await harness.converge();
      await harness.advance(35_000);
      assert.ok(harness.peer(keyOf(3)), "b1 is a peer after its first check-in");
      const before = harness.host.mutations;
      await harness.advance(300_000);
      assert.equal(harness.host.mutations, before);
      assert.equal(harness.warnings().filter(({ msg }) => /^clock-(ahead|behind)$/.test(msg)).length, 1);
      harness.cluster.othersLive = false;
      await harness.advance(95_000);
      assert.equal(harness.peer(keyOf(3)), undefined);
      await harness.agent.stop();
    });
  }
});

describe("an agent that restarts while other clocks are wrong", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  for (const othersAhead of [-120, -3_600, 3_600]) {
    for (const role of ["leader", "follower"]) {
      it(`changes nothing as a ${role} with other clocks ${othersAhead} s ahead`, async () => {
        const harness = new AgentHarness({ nodes: role === "leader" ? threeNodes() : ledByA2() });
        harness.cluster.othersAhead = othersAhead;
        harness.cluster.checkInOthers();
        await harness.converge();
        await harness.advance(65_000);
        const peers = role === "leader" ? [keyOf(3)] : [];
        assert.deepEqual(keysOf(harness), peers);
        const before = harness.host.mutations;
        await harness.restart();
        await harness.advance(120_000);
        assert.deepEqual(keysOf(harness), peers);
        assert.equal(harness.host.mutations, before);
        await harness.agent.stop();
      });
    }

    it(`removes a node that died meanwhile a minute later, with other clocks ${othersAhead} s ahead`, async () => {
      const harness = new AgentHarness();
      harness.cluster.othersAhead = othersAhead;
      harness.cluster.checkInOthers();
      await harness.converge();
      await harness.advance(65_000);
      harness.cluster.othersLive = false;
      await harness.restart();
      await harness.advance(45_000);
      assert.deepEqual(keysOf(harness), [keyOf(3)]);
      await harness.advance(50_000);
      assert.deepEqual(keysOf(harness), []);
      await harness.agent.stop();
    });
  }
});

describe("an agent that was stopped", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  for (const seconds of [35, 59, 90, 7_200]) {
    it(`removes no node after all agents were stopped for ${seconds} s`, async () => {
      const harness = new AgentHarness();
      await harness.converge();
      await harness.advance(29_000);
      const before = harness.host.mutations;
      await harness.agent.stop();
      harness.cluster.othersLive = false;
      await harness.advance(seconds * 1_000);
      await harness.restart();
      await harness.advance(5_000);
      harness.cluster.othersLive = true;
      harness.cluster.checkInOthers();
      await harness.advance(120_000);
      assert.equal(harness.host.mutations, before);
      await harness.agent.stop();
    });
  }

  it("excludes stale nodes at once on a node where no agent has run before", async () => {
    const stale = threeNodes().map((node) => {
      const annotations = { ...node.metadata.annotations };
      if (node.metadata.name === "b1") annotations["kilo.squat.ai/last-seen"] = "1000";
      return { ...node, metadata: { ...node.metadata, annotations } };
    });
    const harness = new AgentHarness({ nodes: stale });
    await harness.converge();
    assert.equal(harness.peer(keyOf(3)), undefined);
    await harness.agent.stop();
  });
});

/** Marks b1 as behind NAT, so that its learned endpoint is published. */
function withKeepalive(nodes: readonly NodeObject[]): NodeObject[] {
  return nodes.map((node) => {
    if (node.metadata.name !== "b1") return node;
    const annotations = { ...node.metadata.annotations, "kilo.squat.ai/persistent-keepalive": "10" };
    return { ...node, metadata: { ...node.metadata, annotations } };
  });
}

/** Makes a1, the node under test, a follower. */
function ledByA2(): NodeObject[] {
  return threeNodes().map((node) => {
    if (node.metadata.name !== "a2") return node;
    const annotations = { ...node.metadata.annotations, "kilo.squat.ai/leader": "" };
    return { ...node, metadata: { ...node.metadata, annotations } };
  });
}

function keysOf(harness: AgentHarness) {
  return harness.device.peers.map(({ publicKey }) => publicKey);
}

/** Advances time until the local check-in is written. */
async function nextCheckIn(harness: AgentHarness): Promise<void> {
  const before = lastWrite(harness);
  while (lastWrite(harness) === before) await harness.advance(250);
}

function lastWrite(harness: AgentHarness): number {
  return Number(harness.cluster.writes.at(-1)?.["kilo.squat.ai/last-seen"]);
}

test("does not revive the Node that a renamed machine left behind when the agent restarts", async () => {
  mockTimers();
  for (const key of [keyOf(3), keyOf(4)]) {
    const left = nodeOf({
      name: "b0",
      location: "B",
      endpoint: "203.0.113.1:51820",
      podCIDR: "10.244.2.0/24",
      internalIP: "10.0.2.1/24",
      key,
    });
    const annotations = {
      ...left.metadata.annotations,
      "kilo.squat.ai/last-seen": "1000",
      "kilomesh.io/agent": "other 1000",
    };
    const harness = new AgentHarness({
      nodes: [...threeNodes(), { ...left, metadata: { ...left.metadata, annotations } }],
    });
    harness.cluster.silent.add("b0");
    await harness.converge();
    const before = harness.host.mutations;
    await harness.restart();
    await harness.advance(120_000);
    assert.equal(harness.host.mutations, before);
    await harness.agent.stop();
  }
  restoreTimers();
});
