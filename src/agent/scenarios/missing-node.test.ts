import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { nodeOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers, threeNodes } from "../testing/harness.test-kit.ts";

describe("an agent whose Node is missing", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("stays unready, logs it once and changes nothing until the Node appears", async () => {
    const [own, ...others] = threeNodes();
    assert.ok(own);
    const harness = new AgentHarness({ nodes: others });
    harness.agent.start();
    await harness.advance(65_000);
    assert.match(harness.agent.status.notReady.join(), /^node: there is no Node object "a1"; is --hostname/);
    assert.equal(harness.warnings().length, 1);
    assert.equal(harness.host.mutations, 0);
    assert.equal(harness.cluster.attempts, 0);
    harness.cluster.setNode(own);
    await harness.advance(2_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    assert.equal(harness.lines.filter(({ msg }) => msg === "no longer: the local Node is missing").length, 1);
    await harness.agent.stop();
  });

  it("becomes unready but removes nothing when the Node is deleted from a running mesh", async () => {
    const harness = new AgentHarness();
    await harness.converge();
    const before = harness.host.mutations;
    harness.cluster.removeNode("a1");
    await harness.advance(90_000);
    assert.match(harness.agent.status.notReady.join(), /^node: there is no Node object/);
    assert.equal(harness.host.mutations, before);
    harness.cluster.setNode(nodeOf({ name: "a1", location: "A", podCIDR: "10.244.0.0/24" }));
    await harness.advance(2_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    assert.equal(harness.cluster.annotationOf("a1", "key"), harness.publicKey, "it is announced again");
    assert.equal(harness.host.mutations, before);
    await harness.agent.stop();
  });

  it("publishes its key again if the Node is re-created right after the first write", async () => {
    const harness = new AgentHarness();
    harness.agent.start();
    while (harness.cluster.writes.length === 0) await harness.advance(10);
    await harness.advance(10);
    const node = nodeOf({ name: "a1", location: "A", podCIDR: "10.244.0.0/24" });
    harness.cluster.setNode({ ...node, metadata: { ...node.metadata, uid: "re-created" } });
    await harness.advance(2_000);
    assert.equal(harness.cluster.annotationOf("a1", "key"), harness.publicKey);
    await harness.agent.stop();
  });
});
