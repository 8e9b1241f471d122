/** This host, a1, may be the API server. Nodes of location B stop checking in, and then try to reach it again. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { parseAddress } from "../../ip/index.ts";
import type { TcpConnection } from "../../linux/index.ts";
import { keyOf, nodeOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers, threeNodes } from "../testing/harness.test-kit.ts";

const B1 = "10.0.2.1";

const B2 = {
  name: "b2",
  location: "B",
  podCIDR: "10.244.3.0/24",
  key: keyOf(4),
  endpoint: "203.0.113.2:51820",
  internalIP: "10.0.2.2/24",
};

describe("the way back of a stale node", () => {
  let harness: AgentHarness;

  beforeEach(async () => {
    mockTimers();
    harness = new AgentHarness({ nodes: threeNodes() });
    harness.cluster.annotate("b1", { "kilo.squat.ai/wireguard-ip": "10.4.0.2/16" });
    await harness.converge();
    harness.peersAnswer = false;
    harness.cluster.silent.add("b1");
    harness.silentPeers.add(keyOf(3));
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("is its tunnel, which is never disturbed, however long the node is away", async () => {
    const applies = harness.applied.length;
    await pass(100);
    assert.ok(harness.agent.status.mesh?.problems.some(({ reason }) => reason === "node-stale"));
    const { mutations } = harness.host;
    await pass(900);
    assert.equal(harness.host.mutations, mutations);
    assert.deepEqual(harness.touchedSince(applies), []);
    assert.ok(isRouted());
  });

  it("ends when its Node is deleted", async () => {
    await pass(100);
    harness.cluster.removeNode("b1");
    await pass(1);
    assert.deepEqual([harness.peer(keyOf(3)), isRouted()], [undefined, false]);
  });

  it("leaves the mesh while it connects from outside, for the host only, until it checks in", async () => {
    await pass(100);
    harness.connections = [fromB1("accepting", 40_000, 2)];
    await pass(6);
    assert.ok(!isRouted());
    const blocked = (await harness.host.read()).firewall?.sets.absent_internal;
    assert.deepEqual(
      blocked?.map(({ text }) => text),
      [`${B1}/32`],
    );
    harness.connections.push(fromB1("established", 40_001));
    await pass(300);
    assert.ok(!isRouted(), "the attempt that was given up counts only once");
    harness.cluster.silent.delete("b1");
    await pass(31);
    assert.ok(isRouted());
  });

  it("leaves the mesh for a replaced leader that connects from outside, although the device is slow", async () => {
    harness.cluster.setNode(nodeOf(B2));
    await pass(100);
    assert.ok(isRouted());
    const { host } = harness;
    const readDevice = host.readDevice.bind(host);
    host.readDevice = () => new Promise((resolve) => setTimeout(() => resolve(readDevice()), 3_000));
    harness.connections = [fromB1("accepting", 40_000, 2)];
    await pass(15);
    // Lets the last reading end, so that the agent can stop.
    host.readDevice = readDevice;
    const wasRouted = isRouted();
    await pass(4);
    assert.equal(wasRouted, false);
  });

  it("returns to the mesh if outside does not work either, or is no longer used", async () => {
    await pass(100);
    const states: boolean[] = [];
    for (const port of [40_000, 40_001, 40_002]) {
      harness.connections = [fromB1("accepting", port, 2)];
      await pass(25);
      states.push(isRouted());
    }
    harness.connections = [];
    await pass(125);
    assert.deepEqual([...states, isRouted()], [false, true, false, true]);
  });

  it("is not changed by one lost packet, nor for a live node", async () => {
    harness.connections = [fromB1("accepting", 40_000, 3)];
    await pass(20);
    assert.ok(isRouted());
    harness.connections = [fromB1("accepting", 40_001, 1)];
    await pass(200);
    assert.ok(isRouted());
  });

  it("leaves the mesh if strict reverse path filtering may hide its attempts, unless it answers there", async () => {
    harness.filtersPackets = true;
    harness.pingable.add(B1);
    await pass(200);
    assert.ok(isRouted());
    harness.pingable.clear();
    await pass(6);
    assert.ok(!isRouted());
    harness.connections = [fromB1("established", 40_000)];
    await pass(200);
    assert.ok(!isRouted());
  });

  it("is the own tunnel of a replaced leader that does not know, until it does", async () => {
    harness.cluster.setNode(nodeOf(B2));
    await pass(300);
    assert.equal(tunnelOfB1(), keyOf(4));

    const expectAnswersThrough = async (key: string) => {
      for (let turn = 0; turn < 3; turn++) {
        harness.receiveHandshake(keyOf(3), "203.0.113.1:51820");
        for (let second = 0; second < 30; second++) {
          harness.pingable.clear();
          if (tunnelOfB1() === key) harness.pingable.add(B1);
          await pass(1);
        }
        assert.equal(tunnelOfB1(), key);
      }
    };
    await expectAnswersThrough(keyOf(3));
    await expectAnswersThrough(keyOf(4));
  });

  it("is the own tunnel of a replaced leader that returns within its old session", async () => {
    harness.cluster.setNode(nodeOf(B2));
    await pass(90);
    assert.equal(tunnelOfB1(), keyOf(4));
    harness.silentPeers.clear();
    await pass(40);
    assert.equal(tunnelOfB1(), keyOf(3));
  });

  it("is not changed for a replaced leader that ignores pings, once it has connected", async () => {
    harness.cluster.setNode(nodeOf(B2));
    harness.connections = [fromB1("established", 40_000)];
    await pass(300);
    harness.receiveHandshake(keyOf(3), "203.0.113.1:51820");
    await pass(30);
    assert.equal(tunnelOfB1(), keyOf(3), "a connection from before the outage proves nothing");
    harness.connections.push(fromB1("established", 40_001));
    const { mutations } = harness.host;
    await pass(140);
    assert.equal(harness.host.mutations, mutations);
  });

  it("returns to the mesh although a connection from before the outage is still open", async () => {
    harness.connections = [fromB1("established", 40_000)];
    await pass(100);
    harness.filtersPackets = true;
    while (isRouted()) await pass(1);
    await pass(21);
    assert.ok(isRouted());
  });

  it("rarely leaves the mesh for a dead node on a host that keeps filtering packets", async () => {
    harness.filtersPackets = true;
    await pass(600);
    let secondsOutside = 0;
    for (let second = 0; second < 1_000; second += 5) {
      await pass(5);
      if (!isRouted()) secondsOutside += 5;
    }
    assert.ok(secondsOutside > 0 && secondsOutside <= 50, `${secondsOutside} s`);
  });

  it("ignores packets that were filtered before the node went stale", async () => {
    harness.filtersPackets = true;
    while (harness.filterReads === 0) await pass(1);
    harness.filtersPackets = false;
    await pass(2);
    assert.ok(isRouted());
  });

  it("is probed only by the route into the mesh", async () => {
    harness.filtersPackets = true;
    await pass(100);
    assert.deepEqual([...new Set(harness.echoes.map(({ through }) => through))], ["mesh"]);
  });

  for (const role of ["leader", "follower"]) {
    for (const isReplaced of [false, true]) {
      it(`does not make a restarted ${role} take a ${isReplaced ? "replaced" : "last"} leader for live`, async () => {
        if (role === "follower")
          harness.cluster.annotate("a2", {
            "kilo.squat.ai/leader": "true",
            "kilo.squat.ai/endpoint": "198.51.100.2:51820",
          });
        if (isReplaced) harness.cluster.setNode(nodeOf(B2));
        await pass(300);
        assert.equal(harness.agent.topology?.leader, role === "leader");
        const { mutations } = harness.host;
        await harness.restart();
        await pass(5);
        const members = harness.agent.topology?.segments.flatMap(({ members }) => members);
        assert.deepEqual(members?.map(({ name }) => name).sort(), [
          "a1",
          "a2",
          ...(isReplaced ? ["b2"] : []),
        ]);
        assert.equal(harness.host.mutations, mutations);
      });
    }
  }

  function pass(seconds: number): Promise<void> {
    return harness.advance(seconds * 1_000, 500);
  }

  function isRouted(): boolean {
    const routes = [...harness.host.kernel.routes.values()].map(({ route }) => route);
    return routes.some(({ link, destination }) => link === "mesh" && destination.text === `${B1}/32`);
  }

  function tunnelOfB1(): string | undefined {
    return harness.device.peers.find(({ allowedIPs }) => allowedIPs.some(({ base }) => base.text === B1))
      ?.publicKey;
  }
});

function fromB1(state: TcpConnection["state"], remotePort: number, timeouts = 0): TcpConnection {
  return { remote: parseAddress(B1) ?? assert.fail(), remotePort, state, timeouts };
}
