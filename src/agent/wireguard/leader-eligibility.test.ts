/** The node under test would normally be elected leader of its location. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { AGENT_ANNOTATION } from "../../mesh/index.ts";
import { keyOf, nodeOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers, threeNodes } from "../testing/harness.test-kit.ts";

describe("a node on which WireGuard does not work", () => {
  let harness: AgentHarness;

  beforeEach(() => {
    mockTimers();
    harness = new AgentHarness();
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("never leads if it is new, and routes through the node that does", async () => {
    breakWireGuard();
    harness.agent.start();
    await harness.advance(120_000);
    assert.ok(harness.cluster.writes.length >= 2, "it is a member");
    assert.deepEqual(harness.cluster.writes.filter(claimsEligibility), []);
    assert.equal(remoteNextHop(), "10.0.1.2");
    assert.match(harness.agent.status.notReady.join(), /^apply: .*create link/);
  });

  it("is announced only once WireGuard works, if that takes 10 s, and then leads", async () => {
    breakWireGuard();
    harness.agent.start();
    await harness.advance(10_000);
    assert.deepEqual(harness.cluster.writes, []);
    repairWireGuard();
    await harness.advance(1_000);
    assert.ok(harness.cluster.writes.length > 0 && harness.cluster.writes.every(claimsEligibility));
    assert.equal(harness.metric("kilo_leader"), 1);
  });

  it("remains the leader through a failure of 20 s", async () => {
    await harness.converge();
    breakWireGuard();
    await harness.advance(20_000);
    repairWireGuard();
    await harness.advance(120_000);
    assert.ok(harness.cluster.writes.every(claimsEligibility));
    assert.equal(harness.metric("kilo_leader"), 1);
  });

  it("hands over leadership within a minute, and does not reclaim it after a restart", async () => {
    await harness.converge();
    breakWireGuard();
    await harness.advance(60_000);
    assert.equal(remoteNextHop(), "10.0.1.2");
    const before = harness.cluster.writes.length;
    await harness.restart();
    await harness.advance(60_000);
    assert.deepEqual(harness.cluster.writes.slice(before).filter(claimsEligibility), []);
    assert.equal(remoteNextHop(), "10.0.1.2");

    repairWireGuard();
    await harness.advance(700_000);
    assert.equal(harness.metric("kilo_leader"), 1);
    assert.ok(harness.cluster.writes.slice(-1).every(claimsEligibility));
  });

  it("stops checking in while it would lead in a mesh with Kilo agents, and resumes on recovery", async () => {
    await harness.agent.stop();
    const kilo = nodeOf({ name: "k1", location: "C", podCIDR: "10.244.3.0/24", key: keyOf(4) });
    harness = new AgentHarness({ nodes: [...threeNodes(), kilo] });
    harness.cluster.silent.add("k1");
    harness.cluster.annotate("k1", { [AGENT_ANNOTATION]: undefined });
    await harness.converge();
    breakWireGuard();
    await harness.advance(65_000);
    const before = harness.cluster.writes.length;
    await harness.advance(300_000);
    assert.equal(harness.cluster.writes.length, before);
    repairWireGuard();
    await harness.advance(1_000);
    assert.equal(harness.cluster.writes.length, before + 1);
  });

  function breakWireGuard(): void {
    harness.host.failWhen((operation) =>
      /create link/.test(operation) ? new Error(`cannot ${operation}: not supported`) : undefined,
    );
    harness.host.changeExternally("links", (kernel) => kernel.removeLink("mesh"));
  }

  function repairWireGuard(): void {
    harness.host.failWhen(undefined);
    harness.host.changeExternally("links");
  }

  /** The next hop to the pods of the other location. */
  function remoteNextHop(): string | undefined {
    const routes = [...harness.host.kernel.routes.values()].map(({ route }) => route);
    return routes.find(({ kind, destination }) => kind === "unicast" && destination.text === "10.244.2.0/24")
      ?.gateway?.text;
  }
});

function claimsEligibility(annotations: Readonly<Record<string, string>>): boolean {
  return !/^\S+\+no-tunnel /.test(annotations[AGENT_ANNOTATION] ?? "");
}
