/** Where a firewall blocks failover, the mesh works as it does without it, and the standbys say so. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyFault } from "../../../../src/lab/index.ts";
import type { AgentReport } from "../../../../src/status/index.ts";
import { assertNoLoss, FailoverMesh } from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

const FIREWALLS = {
  // Pods are not affected, because their packets are forwarded.
  probes: "ip daddr 10.4.0.0/16 meta l4proto { icmp, tcp }",
  messages: "udp dport 1108",
};

test("blocked failover", { concurrency: true }, async (t) => {
  await Promise.all(
    Object.entries(FIREWALLS).map(([blocked, match]) =>
      t.test(
        `blocked ${blocked} are reported, and a missed check-in still replaces the gateway`,
        async (t) => {
          const mesh = await FailoverMesh.start({
            sizes: { a: 2, b: 1 },
            prepare: ({ lab }) =>
              Promise.all(
                lab.nodes.map(({ name }) => applyFault(lab, { fault: "block", host: name, match })),
              ),
          });
          t.after(() => mesh.stop());
          const isReported = async () => {
            const report: AgentReport = JSON.parse(await mesh.network.page("a2", "/status"));
            assert.match(
              report.live?.failover?.problems.map(({ reason }) => reason).join() ?? "",
              new RegExp(`failover-${blocked}-blocked`),
            );
            assert.deepEqual(report.notReady, []);
          };
          assertNoLoss(await mesh.measure(() => eventually(isReported, 60_000)));
          assert.equal(await mesh.leader("a"), "a1");

          await mesh.fault({ fault: "power-off", host: "a1" });
          await mesh.waitForLeader(["a2"], 120_000);
          // That is b1's view. If a2's own check-in was 2 s late, it assumes an outage and gives a1 another 60 s.
          await mesh.network.assertReachable("pod-a2 -> pod-b1", 90_000);
        },
      ),
    ),
  );
});
