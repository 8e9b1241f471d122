import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  applyFault,
  measureDisruption,
  readFailoverStatus,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import { FlannelCluster } from "../../flannel/cluster.ts";
import { flannelScenario } from "../../flannel/scenario.ts";
import {
  limitWindows,
  makeConntrackStrict,
  untrackedPackets,
  WINDOWS_PASSED_MS,
} from "../failover/conntrack.ts";
import { assertRecovered, QUICK_FAILBACK } from "../failover/support.ts";
import { imitateFlannel } from "../lab/imitate-flannel.ts";
import { eventually } from "../networks/support.ts";

test("beside flannel, connections survive a failover and the failback with strict conntrack", async (t) => {
  const cluster = await FlannelCluster.start(flannelScenario("add-on conntrack", { southNodes: 3 }));
  t.after(() => cluster.stop());
  const { lab, nodes } = cluster;
  for (const node of nodes) {
    await imitateFlannel(node, nodes);
    await applyFault(lab, { fault: "drop-invalid", host: node.name });
    await makeConntrackStrict(node);
  }
  await cluster.startAgents(nodes, [QUICK_FAILBACK]);
  await waitUntilSettled(nodes, { paths: [] });
  const podOn = (name: string) => lab.host(name).pods[0] ?? assert.fail("no pod");
  const waitForLeader = (name: string) =>
    eventually(async () => assert.equal((await readFailoverStatus(lab.host("south-3")))?.leader, name));

  const pods = [podOn("south-3"), podOn("north-2")] as const;
  await limitWindows(pods);
  const disruption = await measureDisruption(lab, pods, async () => {
    const heal = await applyFault(lab, { fault: "cordon", host: "south-1" });
    await waitForLeader("south-2");
    await sleep(WINDOWS_PASSED_MS);
    await heal();
    await waitForLeader("south-1");
    await sleep(1000);
  });
  assertRecovered(disruption);
  for (const name of ["south-1", "south-2"]) assert.notEqual(await untrackedPackets(lab.host(name)), 0, name);
});
