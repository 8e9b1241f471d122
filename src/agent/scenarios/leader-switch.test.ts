import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { AGENT_ANNOTATION, agentAnnotation, type NodeObject } from "../../mesh/index.ts";
import { keyOf, nodeOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

const announcing = (version: string) => ({
  [AGENT_ANNOTATION]: agentAnnotation(version, Math.floor(Date.now() / 1000)),
});

/** Node n of location A has the key 10 + n, and of B 20 + n. */
function member(location: "A" | "B", number: number): NodeObject {
  const lan = location === "A" ? 1 : 2;
  const id = lan * 10 + number;
  const node = nodeOf({
    name: `${location.toLowerCase()}${number}`,
    location,
    podCIDR: `10.244.${id}.0/24`,
    key: keyOf(id),
    endpoint: `203.0.113.${id}:51820`,
    internalIP: `10.0.${lan}.${number}/24`,
  });
  const annotations = { ...node.metadata.annotations, ...announcing("other+level3") };
  return { ...node, metadata: { ...node.metadata, annotations } };
}

/** The agent of a1, which leads A. The gateways of each location are its first three nodes. */
async function converged(): Promise<AgentHarness> {
  const own = nodeOf({ name: "a1", location: "A", podCIDR: "10.244.11.0/24" });
  const others = [member("A", 2), member("A", 3), ...[1, 2, 3, 4].map((number) => member("B", number))];
  const harness = new AgentHarness({ nodes: [own, ...others] });
  await harness.converge();
  assert.deepEqual([wayToB(harness), leaderOfB(harness)], ["mesh", "b1"]);
  return harness;
}

const claims = (epochs: Record<string, number>) => new Map(Object.entries(epochs));

/** Makes the next apply wait until the returned function is called. */
function holdNextApply({ host }: AgentHarness): () => void {
  const apply = host.apply.bind(host);
  let resume = () => {};
  host.apply = async (changes, signal) => {
    host.apply = apply;
    await new Promise<void>((resolve) => {
      resume = resolve;
    });
    return apply(changes, signal);
  };
  return () => resume();
}

/** `mesh`, or the next hop in the location. */
function wayToB({ host }: AgentHarness, pods = "10.244.21.0/24"): string | undefined {
  const { route } =
    [...host.kernel.routes.values()].find(
      ({ route }) => route.kind === "unicast" && route.destination.text === pods,
    ) ?? {};
  return route?.link === "mesh" ? "mesh" : route?.gateway?.text;
}

function leaderOfB(harness: AgentHarness): string {
  const hasPods = (number: number) =>
    harness.peer(keyOf(20 + number))?.allowedIPs.some(({ text }) => text === "10.244.21.0/24");
  return `b${[1, 2, 3, 4].filter(hasPods).join()}`;
}

describe("a claim", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("of a gateway that has just rebooted opens the barrier for it at once", async () => {
    const harness = await converged();
    const hops = async () => (await harness.host.read()).firewall?.sets.gateway_hops?.map(({ text }) => text);
    harness.lostGateways = ["a2", "a3"];
    harness.agent.requestReconcile("state of a gateway");
    await harness.advance(1_000);
    assert.deepEqual(await hops(), []);
    harness.lostGateways = ["a3"];
    await harness.agent.setClaims(claims({ a2: 1 }));
    await harness.advance(200);
    assert.deepEqual(await hops(), ["10.0.1.2/32"]);
  });

  it("is applied without a timer or a read, and the later reconcile changes nothing", async () => {
    const harness = await converged();
    const { reads } = harness.host.counters;
    await harness.agent.setClaims(claims({ a2: 1, b2: 1 }));
    assert.deepEqual([wayToB(harness), leaderOfB(harness)], ["10.0.1.2", "b2"]);
    assert.equal(harness.agent.topology?.own?.leader.name, "a2");
    const { mutations } = harness.host;

    harness.agent.requestReconcile("an event that the switch caused");
    await harness.advance(400);
    assert.equal(harness.host.counters.reads, reads);
    assert.equal(harness.agent.status.mesh?.segment?.leader, "a2");
    assert.equal(harness.agent.planSummary?.topology.leader, false);

    await harness.advance(1_500);
    assert.equal(harness.host.counters.reads, reads + 1);
    assert.equal(harness.host.mutations, mutations);
    assert.deepEqual(harness.warnings(), []);
  });

  it("is applied while the API server is down, and survives the next reconcile", async () => {
    const harness = await converged();
    harness.cluster.connection = "down";
    await harness.agent.setClaims(claims({ a3: 1 }));
    assert.equal(wayToB(harness), "10.0.1.3");
    await harness.advance(3_000);
    assert.equal(wayToB(harness), "10.0.1.3");
  });

  it("costs no reconcile if it confirms a leader", async () => {
    const harness = await converged();
    const before = harness.host.counters;
    await harness.agent.setClaims(claims({ b1: 1 }));
    await harness.advance(3_000);
    assert.deepEqual(harness.host.counters, before);
  });

  it("is recorded on the Node soon if it is the agent's own", async () => {
    const harness = await converged();
    await harness.agent.setClaims(claims({ a1: 4 }));
    await harness.advance(500);
    assert.match(
      harness.cluster.nodes.get("a1")?.metadata.annotations?.[AGENT_ANNOTATION] ?? "",
      /\+gateway4\./,
    );
  });

  it("of a node that was no standby takes an immediate reconcile", async () => {
    const harness = await converged();
    const applied = harness.agent.setClaims(claims({ b4: 1 }));
    await harness.advance(50);
    await applied;
    assert.equal(leaderOfB(harness), "b4");
  });

  it("wins over an earlier one of the same tick", async () => {
    const harness = await converged();
    void harness.agent.setClaims(claims({ a2: 1, b2: 1 }));
    await harness.agent.setClaims(claims({ a2: 1, a1: 2, b2: 1, b3: 2 }));
    assert.deepEqual([wayToB(harness), leaderOfB(harness)], ["mesh", "b3"]);
  });

  it("reroutes the former leader's pods while its device hangs", async () => {
    const harness = await converged();
    const { host } = harness;
    const apply = host.apply.bind(host);
    host.read = () => new Promise(() => {});
    host.apply = (changes, signal) => (changes.device ? new Promise(() => {}) : apply(changes, signal));
    harness.agent.requestReconcile("resync");
    await harness.advance(500);
    void harness.agent.setClaims(claims({ b2: 1 }));
    await harness.agent.setClaims(claims({ b2: 1, a2: 1 }));
    assert.equal(wayToB(harness), "10.0.1.2");
  });

  it("is not undone by a reconcile that planned earlier", async () => {
    const harness = await converged();
    const resume = holdNextApply(harness);
    harness.cluster.setNode(member("B", 5));
    await harness.advance(200);
    await harness.agent.setClaims(claims({ a2: 1, b2: 1 }));
    resume();
    for (const milliseconds of [1, 3_000]) {
      await harness.advance(milliseconds);
      assert.deepEqual([wayToB(harness, "10.244.25.0/24"), leaderOfB(harness)], ["10.0.1.2", "b2"]);
    }
    assert.deepEqual([harness.agent.status.notReady, harness.warnings()], [[], []]);
  });

  for (const [claimant, reads, expected] of [
    ["b2", 1, ["mesh", "b2"]],
    ["a2", 2, ["10.0.1.2", "b1"]],
  ] as const) {
    it(`of ${claimant} is applied in the middle of planning, and that plan does not undo it`, async () => {
      const harness = await converged();
      const { host, agent } = harness;
      const before = host.counters.reads;
      const seen: unknown[] = [];
      // The planner looks up path MTUs in its later steps.
      mock.method(host, "pathMtus").mock.mockImplementationOnce(() => {
        void agent
          .setClaims(claims({ [claimant]: 1 }))
          .then(() => seen.push([wayToB(harness), leaderOfB(harness)]));
        return [];
      });
      const apply = host.apply.bind(host);
      host.apply = async (changes, signal) => {
        const failures = await apply(changes, signal);
        if (seen.length > 0) seen.push([wayToB(harness), leaderOfB(harness)]);
        return failures;
      };
      harness.cluster.setNode(member("B", 5));
      await harness.advance(200);
      assert.deepEqual(seen, [expected], "the plan stands still");
      for (let waited = 0; waited < 3_000 && seen.length < 2; waited += 10) await harness.advance(10);
      assert.deepEqual(seen, [expected, expected]);
      assert.equal(wayToB(harness, "10.244.25.0/24"), expected[0]);
      assert.equal(host.counters.reads - before, reads, "only new routes make it read the host again");
    });
  }

  it("delays a reconcile for only 3 s, although each of a series restarts it", async () => {
    const harness = await converged();
    harness.cluster.setNode(member("B", 5));
    for (let epoch = 1; epoch <= 10; epoch++) {
      await harness.agent.setClaims(claims({ [`a${2 + (epoch % 2)}`]: epoch }));
      await harness.advance(400);
    }
    assert.equal(wayToB(harness, "10.244.25.0/24"), "10.0.1.2");
  });

  it("checks for foreign routes after another program has changed routes", async () => {
    const harness = await converged();
    const skipsCheck = async (epochs: Record<string, number>) => {
      const before = harness.applied.length;
      await harness.agent.setClaims(claims(epochs));
      return harness.applied.slice(before).some(({ replacesOwnRoutes }) => replacesOwnRoutes);
    };
    assert.equal(await skipsCheck({ a2: 1 }), true);
    harness.host.changeExternally("routes");
    assert.equal(await skipsCheck({ a3: 2 }), false);

    const resume = holdNextApply(harness);
    harness.cluster.setNode(member("B", 5));
    await harness.advance(2_000);
    harness.host.changeExternally("routes");
    resume();
    await harness.advance(1);
    assert.equal(await skipsCheck({ a2: 3 }), false, "the reconcile read the routes before that change");
  });

  it("skips that check during a resync that changes no route", async () => {
    const harness = await converged();
    const resume = holdNextApply(harness);
    harness.host.device = { ...harness.device, listenPort: 1 };
    harness.agent.requestReconcile("resync");
    await harness.advance(200);
    const before = harness.applied.length;
    await harness.agent.setClaims(claims({ a2: 1 }));
    resume();
    assert.ok(harness.applied.slice(before).some(({ replacesOwnRoutes }) => replacesOwnRoutes));
  });

  it("is reported and repaired at once if the driver throws", async () => {
    const harness = await converged();
    const { host } = harness;
    const apply = host.apply.bind(host);
    host.apply = () => Promise.reject(new Error("no buffer space"));
    await harness.agent.setClaims(claims({ b2: 1 }));
    host.apply = apply;
    await harness.advance(50);
    assert.equal(leaderOfB(harness), "b2");
    assert.match(JSON.stringify(harness.warnings()), /cannot switch to a new leader at once/);
  });

  it("is reported to listeners only after the device has changed", async () => {
    const harness = await converged();
    const leaders: string[] = [];
    harness.agent.onTopology(() => leaders.push(leaderOfB(harness)));
    const resume = holdNextApply(harness);
    void harness.agent.setClaims(claims({ b2: 1 }));
    await harness.advance(200);
    resume();
    await harness.advance(1);
    await harness.advance(100);
    assert.deepEqual(leaders, ["b2"]);
  });
});

describe("a prepared switch", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("changes nothing until the claim, and only delays reconciles for a while", async () => {
    const harness = await converged();
    const { reads, mutations } = harness.host.counters;
    harness.agent.requestReconcile("cordon");
    for (let round = 0; round < 8; round++) {
      harness.agent.prepareSwitch("a2");
      await harness.advance(500);
      assert.equal(harness.host.counters.reads, round < 6 ? reads : reads + 1);
    }
    assert.equal(harness.host.mutations, mutations);
    harness.agent.prepareSwitch("a2");
    await harness.agent.setClaims(claims({ a3: 1 }));
    assert.equal(wayToB(harness), "10.0.1.3");
  });

  for (const hangs of [false, true]) {
    it(`is ready once the running reconcile ${hangs ? "has hung for a while" : "ends"}`, async () => {
      const harness = await converged();
      let ready = 0;
      harness.agent.prepareSwitch("b2", () => ready++);
      assert.equal(ready, 1);
      const resume = holdNextApply(harness);
      harness.cluster.setNode(member("B", 5));
      await harness.advance(1_500);
      harness.agent.prepareSwitch("a2", () => ready++);
      await harness.advance(500);
      assert.equal(ready, 1);
      if (!hangs) resume();
      await harness.advance(hangs ? 3_000 : 1);
      assert.equal(ready, 2);
      resume();
      await harness.advance(5_000);
      assert.equal(ready, 2);
    });
  }
});

describe("an agent without failover", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("returns every location to its elected leader as soon as it appears", async () => {
    const harness = await converged();
    await harness.agent.setClaims(claims({ a2: 1, b2: 1 }));
    await harness.advance(2_000);
    harness.cluster.annotate("b4", announcing("other+level2"));
    for (const milliseconds of [1, 3_000]) {
      await harness.advance(milliseconds);
      assert.deepEqual([wayToB(harness), leaderOfB(harness)], ["mesh", "b1"]);
    }
  });
});
