import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { nodeOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers, threeNodes } from "../testing/harness.test-kit.ts";

describe("the pod CIDR of a deleted Node", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  const isUnreachable = async ({ host }: AgentHarness, text: string) => {
    const { routes } = await host.read();
    return routes.some(({ kind, destination }) => kind === "unreachable" && destination.text === text);
  };

  it("stays unreachable for two minutes, while Services may still send to it", async () => {
    const harness = new AgentHarness();
    await harness.converge();
    harness.cluster.removeNode("b1");
    await harness.advance(110_000, 1_000);
    assert.ok(await isUnreachable(harness, "10.244.2.0/24"));
    await harness.advance(60_000, 1_000);
    assert.ok(!(await isUnreachable(harness, "10.244.2.0/24")));
    await harness.agent.stop();
  });

  it("stays unreachable when the Node registers again with another pod CIDR", async () => {
    const harness = new AgentHarness();
    await harness.converge();
    const b1 = threeNodes().find(({ metadata }) => metadata.name === "b1");
    const { annotations } = b1?.metadata ?? {};
    const recreated = nodeOf({ name: "b1", location: "B", podCIDR: "10.244.9.0/24" });
    for (const spec of [{}, recreated.spec]) {
      harness.cluster.setNode({ ...recreated, spec, metadata: { ...recreated.metadata, annotations } });
      await harness.advance(2_000);
    }
    assert.deepEqual(
      [await isUnreachable(harness, "10.244.2.0/24"), await isUnreachable(harness, "10.244.9.0/24")],
      [true, true],
    );
    await harness.agent.stop();
  });
});
