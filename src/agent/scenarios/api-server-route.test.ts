/**
 * The API server listens on the internal IP of a node in another location. That address is normally routed
 * through the mesh, but is also reachable outside it.
 */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { parseAddress } from "../../ip/index.ts";
import { createLogger } from "../../telemetry/index.ts";
import { awaitFirstContact } from "../host/startup.ts";
import { keyOf, nodeOf } from "../testing/fake-cluster.test-kit.ts";
import {
  AgentHarness,
  mockedClock,
  mockTimers,
  restoreTimers,
  threeNodes,
} from "../testing/harness.test-kit.ts";

const SERVER = "10.0.2.1";

describe("the route to an API server in another location", () => {
  let harness: AgentHarness;

  beforeEach(() => {
    mockTimers();
    harness = new AgentHarness({ apiServer: [parseAddress(SERVER) ?? assert.fail()] });
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("bypasses the mesh until a new node has published its key", async () => {
    harness.agent.start();
    await run(10, isPublished);
    assert.ok(isPublished(), "its key is published");
    assert.ok(throughMesh(), "requests then take the same path as the replies");
    const before = harness.host.mutations;
    await run(300, isPublished);
    assert.equal(harness.host.mutations, before);
  });

  it("bypasses the mesh until a changed key or internal IP is published", async () => {
    await harness.converge();
    harness.cluster.annotate("a1", {
      "kilo.squat.ai/key": keyOf(9),
      "kilo.squat.ai/internal-ip": "10.0.1.77/24",
    });
    await harness.restart();
    await run(30, isPublished);
    assert.ok(isPublished());
    assert.ok(throughMesh());
  });

  it("bypasses the mesh when the leader dies, so that the node can elect another", async () => {
    await harness.agent.stop();
    harness = new AgentHarness({ nodes: ledByA2(), apiServer: [parseAddress(SERVER) ?? assert.fail()] });
    await harness.converge();
    await harness.advance(30_000);
    assert.ok(throughMesh(), "through a2");
    harness.cluster.silent.add("a2");
    // Replies go through the dead leader until the other nodes consider it stale.
    const died = Date.now();
    await run(400, () => Date.now() - died > 60_000 && !throughMesh());
    assert.ok(harness.peer(keyOf(3)), "it leads now");
  });

  it("bypasses the mesh once its Node is deleted and the others drop its key", async () => {
    await harness.converge();
    await harness.advance(30_000);
    assert.ok(throughMesh());
    harness.cluster.removeNode("a1");
    await run(150, () => false);
    assert.equal(throughMesh(), false);
    assert.equal(harness.cluster.connection, "up");
  });

  it("alternates during an outage, and nothing else changes", async () => {
    await harness.converge();
    const applied = harness.applied.length;
    harness.cluster.connection = "down";
    await harness.advance(300_000, 500);
    const changes = harness.applied.slice(applied);
    assert.ok(changes.length >= 5, `${changes.length} turns`);
    for (const { setRoutes, removeRoutes, firewall, ...others } of changes) {
      const inSets =
        firewall?.kind === "elements" ? firewall.sets.flatMap(({ add, remove }) => [...add, ...remove]) : [];
      const touched = [...[...setRoutes, ...removeRoutes].map(({ destination }) => destination), ...inSets];
      assert.deepEqual([...new Set(touched.map(({ text }) => text))], [`${SERVER}/32`]);
      assert.deepEqual(
        [others.mesh, others.device, others.addRules, others.removeRules],
        [undefined, undefined, [], []],
      );
    }
  });

  it("stays unchanged after short outages and while all check-ins are rejected", async () => {
    await harness.converge();
    await harness.advance(30_000);
    const before = harness.host.mutations;
    for (const seconds of [40, 65, 85]) {
      harness.cluster.connection = "down";
      await harness.advance(seconds * 1_000);
      await harness.reconnect();
      await harness.advance(60_000);
    }
    harness.cluster.connection = "writes-down";
    for (let second = 0; second < 180; second++) {
      harness.cluster.annotate("b1", { "another.io/status": String(second) });
      await harness.advance(1_000, 500);
    }
    assert.equal(harness.host.mutations, before);
  });

  it("alternates when a restarted agent cannot get its first list, and never for pods", async () => {
    await harness.converge();
    await harness.agent.stop();
    const before = await hostRouting();
    const log = createLogger({ level: "none" });
    const servers = { apiServer: () => [], proxiedServers: () => [parseAddress(SERVER) ?? assert.fail()] };
    const nodes = { synced: false, lastError: undefined };
    const shutdown = new AbortController();
    const deps = { nodes, host: harness.host, ...servers, log, clock: mockedClock };
    const waiting = awaitFirstContact(deps, shutdown.signal).catch(() => {});
    await harness.advance(31_000, 500);
    const others = before.filter((line) => line !== `unicast ${SERVER}/32 table 254`);
    const forPods = [`from 10.244.0.0/24 to ${SERVER}/32 table 1107`, `unreachable ${SERVER}/32 table 1107`];
    assert.deepEqual(await hostRouting(), [...others, ...forPods].sort());
    await harness.advance(30_000, 500);
    assert.deepEqual(await hostRouting(), before);
    await harness.advance(30_000, 500);
    assert.ok(!throughMesh());
    shutdown.abort();
    await waiting;
    assert.deepEqual(await hostRouting(), before, "the next agent finds the route");
  });

  it("is back in the mesh after the agent has stopped during an outage", async () => {
    await harness.converge();
    await harness.advance(30_000);
    harness.cluster.connection = "down";
    while (throughMesh()) await harness.advance(1_000, 500);
    await harness.agent.stop();
    assert.ok(throughMesh());
  });

  it("stays outside the mesh while the server's node is stale and answers only there", async () => {
    harness.cluster.annotate("b1", { "kilo.squat.ai/wireguard-ip": "10.4.0.2/16" });
    await harness.converge();
    await harness.advance(30_000);
    harness.cluster.silent.add("b1");
    await run(400, () => false);
    const attempts = harness.cluster.writes.length;
    await run(120, () => false);
    assert.ok(!throughMesh());
    assert.ok(harness.cluster.writes.length >= attempts + 3, "it checks in every 30 s");
  });

  describe("behind a proxy on loopback", () => {
    const upstream = { remote: parseAddress(SERVER) ?? assert.fail(), remotePort: 6443, timeouts: 0 };

    async function useProxy(nodes = threeNodes()): Promise<void> {
      await harness.agent.stop();
      harness = new AgentHarness({ nodes, apiServer: [parseAddress("127.0.0.1") ?? assert.fail()] });
      harness.connections = [{ ...upstream, state: "established" }];
    }

    it("bypasses the mesh until a new node has published its key", async () => {
      await useProxy();
      harness.agent.start();
      await run(10, isPublished);
      assert.ok(isPublished());
      assert.ok(throughMesh());
    });

    it("bypasses the mesh when the leader dies, so that the node can elect another", async () => {
      await useProxy(ledByA2());
      await harness.converge();
      await harness.advance(30_000);
      harness.cluster.silent.add("a2");
      harness.connections = [{ ...upstream, state: "connecting", timeouts: 3 }];
      await run(400, () => !throughMesh() || harness.peer(keyOf(3)) !== undefined);
      assert.ok(harness.peer(keyOf(3)), "it leads now");
      assert.ok(throughMesh());
    });

    it("restores the routes to all servers on exit, although they were bypassed one by one", async () => {
      const second = { key: keyOf(4), endpoint: "203.0.113.2:51820", internalIP: "10.0.3.1/24" };
      await useProxy([
        ...threeNodes(),
        nodeOf({ name: "c1", location: "C", podCIDR: "10.244.3.0/24", ...second }),
      ]);
      await harness.converge();
      await harness.advance(60_000);
      const before = await hostRouting();
      const unanswered = { ...upstream, state: "connecting", timeouts: 3 } as const;
      harness.connections = [unanswered];
      harness.cluster.connection = "down";
      while (throughMesh()) await harness.advance(1_000, 500);
      harness.connections.push({ ...unanswered, remote: parseAddress("10.0.3.1") ?? assert.fail() });
      await harness.advance(10_000, 500);
      assert.equal((await hostRouting()).length, before.length - 2);
      await harness.agent.stop();
      assert.deepEqual(await hostRouting(), before);
    });

    it("stays in the mesh during an outage if the server's host answers, whatever else is unanswered", async () => {
      await useProxy();
      await harness.converge();
      await harness.advance(60_000);
      const before = harness.host.mutations;
      harness.connections.push({ ...upstream, remotePort: 5432, state: "connecting", timeouts: 3 });
      harness.cluster.connection = "down";
      await harness.advance(300_000, 500);
      assert.equal(harness.host.mutations, before);
    });
  });

  async function hostRouting(): Promise<string[]> {
    const { routes, rules } = await harness.host.read();
    return [
      ...routes.map(({ kind, destination, table }) => `${kind} ${destination.text} table ${table}`),
      ...rules.map(({ from, to, table }) => `from ${from?.text} to ${to?.text} table ${table}`),
    ].sort();
  }

  /** Advances time. The API server always responds outside the mesh, and through it only if `isAnswered`. */
  async function run(seconds: number, isAnswered: () => boolean): Promise<void> {
    const { cluster } = harness;
    const write = Object.getPrototypeOf(cluster).patchLocalNode.bind(cluster);
    cluster.patchLocalNode = async (annotations) => {
      if (throughMesh() && !isAnswered()) throw new Error("no answer");
      await write(annotations);
    };
    for (let passed = 0; passed < seconds * 4; passed++) {
      const wasAway = harness.cluster.connection === "down";
      const isReachable = !throughMesh() || isAnswered();
      if (wasAway && isReachable) await harness.reconnect();
      harness.cluster.connection = isReachable ? "up" : "down";
      await harness.advance(250);
    }
  }

  function isPublished(): boolean {
    const { publicKey, cluster } = harness;
    return (
      cluster.annotationOf("a1", "key") === publicKey &&
      cluster.annotationOf("a1", "internal-ip") === "10.0.1.1/24"
    );
  }

  function throughMesh(): boolean {
    const routes = [...harness.host.kernel.routes.values()].map(({ route }) => route);
    return routes.some(({ kind, destination }) => kind === "unicast" && destination.text === `${SERVER}/32`);
  }
});

function ledByA2() {
  return threeNodes().map((node) => {
    if (node.metadata.name !== "a2") return node;
    const sketch = { key: keyOf(2), endpoint: "198.51.100.2:51820", internalIP: "10.0.1.2/24" };
    return nodeOf({
      name: "a2",
      location: "A",
      podCIDR: "10.244.1.0/24",
      ...sketch,
      annotations: { leader: "" },
    });
  });
}
