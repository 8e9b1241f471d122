/** Standbys without ICMP recognize the leader's resets, also with IPv6, older agents and joined clusters. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { waitUntilSettled } from "../../../../src/lab/index.ts";
import type { AgentReport } from "../../../../src/status/index.ts";
import { release } from "../../release/compatibility/released.ts";
import { JoinedPair } from "../failover/joined-clusters.ts";
import {
  assertReplaced,
  dropForwardedIcmp,
  filterForwarded,
  REJECT_ALL,
} from "../failover/rejecting-firewall.ts";
import { FailoverMesh, IPV6_ONLY, type MeshOptions, NO_FAILBACK } from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

const RELEASED = release("6704dade");

async function startWithoutIcmp(t: TestContext, options: MeshOptions): Promise<FailoverMesh> {
  const mesh = await FailoverMesh.start({ sizes: { a: 3, b: 1 }, ...options });
  t.after(() => mesh.stop());
  await dropForwardedIcmp(mesh.lab.nodes);
  return mesh;
}

test("a leader that answers with resets or ICMP errors is replaced, with IPv6 and VXLAN", async (t) => {
  const kg = ["--encapsulate=always", "--subnet=fd04::/64", NO_FAILBACK];
  const mesh = await startWithoutIcmp(t, { scenario: { ...IPV6_ONLY, kg } });
  await assertReplaced(mesh, REJECT_ALL);
  await assertReplaced(mesh, "reject");
});

test("a rejecting leader is replaced while it and the witness run the last release", async (t) => {
  const mesh = await startWithoutIcmp(t, { flags: [NO_FAILBACK] });
  for (const host of [mesh.lab.host("a1"), mesh.lab.host("b1")]) {
    await host.stopKg();
    await host.startKg({ command: [`${RELEASED}/bin/kg`], flags: host.kgOptions.flags });
  }
  await assertReplaced(mesh, REJECT_ALL);
});

test("a rejecting leader is replaced when the only witness is a joined cluster", async (t) => {
  const pair = await JoinedPair.start();
  t.after(() => pair.stop());
  await dropForwardedIcmp(pair.lab.nodes);
  await waitUntilSettled(pair.lab.nodes, { paths: [] });
  const leader = await pair.leader();
  await filterForwarded(pair.lab.host(leader), REJECT_ALL);
  await pair.waitForLeader((next) => next !== leader);
});

test("without failover, the path checks report a rejecting leader", async (t) => {
  const mesh = await startWithoutIcmp(t, { flags: ["--failover=false"] });
  await filterForwarded(mesh.lab.host("a1"), REJECT_ALL);
  await eventually(async () => {
    const report: AgentReport = JSON.parse(await mesh.network.page("a2", "/status"));
    assert.deepEqual(
      report.live?.paths?.broken.map(({ cause }) => cause),
      ["not-forwarded"],
    );
  }, 60_000);
});
