/**
 * The API server listens on the internal IP of a node in another location. That address is normally routed
 * through the mesh, but is also reachable outside it.
 */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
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

  it("leaves the mesh when a restarted agent cannot get its first list through it", async () => {
    await harness.converge();
    await harness.agent.stop();
    assert.ok(throughMesh());
    const log = createLogger({ level: "none" });
    const apiServer = () => [parseAddress(SERVER) ?? assert.fail()];
    const nodes = { synced: false, lastError: undefined };
    void awaitFirstContact(
      { nodes, host: harness.host, apiServer, log, clock: mockedClock },
      new AbortController().signal,
    );
    const routes = (await harness.host.read()).routes.length;
    mock.timers.tick(31_000);
    for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setImmediate(resolve));
    assert.ok(!throughMesh());
    assert.equal((await harness.host.read()).routes.length, routes - 1, "all others stay");
  });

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
