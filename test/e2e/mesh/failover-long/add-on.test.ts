import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  applyFault,
  measureDisruption,
  waitForTraffic,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import { captureUnencrypted } from "../../add-on/traffic.ts";
import { FlannelCluster } from "../../flannel/cluster.ts";
import { flannelScenario } from "../../flannel/scenario.ts";
import { assertRecovered, NO_FAILBACK } from "../failover/support.ts";
import { imitateFlannel } from "../lab/imitate-flannel.ts";

test("beside flannel, a standby takes over and nothing falls back to the overlay", async (t) => {
  const cluster = await FlannelCluster.start(flannelScenario("add-on failover", { southNodes: 4 }));
  t.after(() => cluster.stop());
  const { lab, nodes } = cluster;
  await Promise.all(nodes.map((node) => imitateFlannel(node, nodes)));
  await Promise.all(nodes.map(({ name }) => applyFault(lab, { fault: "drop-invalid", host: name })));
  await cluster.startAgents(nodes, [NO_FAILBACK]);
  await waitUntilSettled(nodes, { paths: [] });
  const podOn = (name: string) => lab.host(name).pods[0] ?? assert.fail("no pod");
  const pods = [podOn("south-4"), podOn("north-2")] as const;
  const capture = await captureUnencrypted(lab);

  for (const fault of [
    { fault: "drop-forwarding", host: "south-1" },
    { fault: "power-off", host: "north-1" },
  ] as const) {
    const disruption = await measureDisruption(lab, pods, async () => {
      await applyFault(lab, fault);
      await waitForTraffic(pods, 20_000);
      await sleep(3000);
    });
    assertRecovered(disruption);
    assert.notEqual(disruption.lost, 0);
  }
  assert.deepEqual(await capture.stop(), []);
});
