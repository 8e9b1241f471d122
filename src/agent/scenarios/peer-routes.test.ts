import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { address, prefix } from "../../mesh/fixtures.test-kit.ts";
import { MAIN_TABLE, routeKey } from "../../mesh/index.ts";
import { keyOf, peerOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

describe("a Peer's route that the kernel refuses", () => {
  let harness: AgentHarness;
  beforeEach(() => {
    mockTimers();
    const peers = [peerOf("lap", { publicKey: keyOf(9), allowedIPs: ["10.5.0.0/24", "10.6.0.0/24"] })];
    // The API server splits the second range.
    harness = new AgentHarness({ peers, apiServer: [address("10.6.0.1")] });
  });
  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  const refusals = () =>
    (harness.agent.status.mesh?.problems ?? [])
      .filter(({ reason }) => reason === "route-refused")
      .map(({ object, message }) => `${object.kind} ${object.name}: ${message}`);

  for (const text of ["10.5.0.0/24", "10.6.0.128/25"]) {
    it(`is a problem of the Peer until the foreign route to ${text} is gone`, async () => {
      const { routes } = harness.host.kernel;
      const route = { kind: "unreachable", destination: prefix(text), table: MAIN_TABLE, metric: 0 } as const;
      routes.set(routeKey(route), { route, protocol: 4 });
      await harness.converge();
      assert.match(refusals().join(), new RegExp(`^Peer lap: cannot add route ${text} .*foreign route`));
      routes.delete(routeKey(route));
      harness.host.changeExternally("routes");
      await harness.advance(1_000);
      assert.deepEqual(refusals(), []);
    });
  }

  it("is no problem of the Peers if the host has no WireGuard link at all", async () => {
    harness.host.failWhen((operation) =>
      /link|device/.test(operation) ? new Error("no tunnel pod") : undefined,
    );
    harness.agent.start();
    await harness.advance(3_000);
    assert.match(harness.agent.status.notReady.join(), /route/);
    assert.deepEqual(refusals(), []);
  });

  it("is a problem of the Peer also if the host is at fault, which leaves the agent unready", async () => {
    harness.host.failWhen((operation) =>
      operation.startsWith("add route 10.5.0.0/24") ? new Error("out of memory") : undefined,
    );
    harness.agent.start();
    await harness.advance(3_000);
    assert.deepEqual(refusals(), ["Peer lap: out of memory"]);
    assert.deepEqual(harness.agent.status.notReady, ["apply: out of memory"]);
  });
});
