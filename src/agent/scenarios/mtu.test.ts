import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

describe("the MTU of routes", () => {
  let harness: AgentHarness;

  beforeEach(mockTimers);
  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  async function routeMtus(): Promise<number[]> {
    return [...new Set((await harness.host.read()).routes.flatMap(({ mtu }) => mtu ?? []))];
  }

  it("follows the route to an endpoint, and then changes nothing", async () => {
    harness = new AgentHarness();
    await harness.converge();
    harness.host.changeExternally("routes", () =>
      harness.host.paths.set("203.0.113.1", { link: "eth1", mtu: 1300 }),
    );
    await harness.advance(3_000);
    assert.deepEqual([(await harness.host.read()).mesh?.mtu, await routeMtus()], [1280, [1232]]);
    const { mutations } = harness.host;
    await harness.advance(90_000);
    assert.equal(harness.host.mutations, mutations);
  });

  it("uses an explicit --mtu for every peer", async () => {
    harness = new AgentHarness({ agent: { mtu: 1400 } });
    harness.host.paths.set("203.0.113.1", { link: "eth1", mtu: 1300 });
    await harness.converge();
    assert.deepEqual([(await harness.host.read()).mesh?.mtu, await routeMtus()], [1400, []]);
  });
});
