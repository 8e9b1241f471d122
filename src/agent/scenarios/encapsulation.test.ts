import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { AgentHarness, DEFAULTS, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

describe("an agent with --encapsulate=always on a host without pods", () => {
  let harness: AgentHarness;

  beforeEach(() => {
    mockTimers();
    harness = new AgentHarness({ agent: { mesh: { ...DEFAULTS.mesh, encapsulate: "always" } } });
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("makes its pod CIDR unreachable, although the IPIP link has an address in it", async () => {
    await harness.converge();
    await harness.advance(60_000);
    const { routes, tunnel } = await harness.host.read();
    assert.deepEqual(
      tunnel?.addresses.map(({ text }) => text),
      ["10.244.0.1/32"],
    );
    const unreachable = routes
      .filter(({ kind }) => kind === "unreachable")
      .map(({ destination }) => destination.text);
    assert.ok(unreachable.includes("10.244.0.0/24"), unreachable.join(" "));
  });
});
