/** Cluster `two` limits what the hub cluster `one` may reach. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { metricOf } from "../../../bench/mesh/demo-mesh.ts";
import { CLUSTER_RANGES, waitUntilSettled } from "../../../src/lab/index.ts";
import { SINK_PORT } from "../../../src/lab/probes/prober/protocol.ts";
import { JoinedPair } from "../mesh/failover/joined-clusters.ts";
import { assertRecovered, GATEWAY_FAULTS } from "../mesh/failover/support.ts";
import { eventually } from "../mesh/networks/support.ts";
import { answering, OTHER_PORT } from "./support.ts";

const CONFIG_MAPS = "/api/v1/namespaces/kube-system/configmaps";

describe("a joined cluster with an access list", () => {
  let pair: JoinedPair;
  const podOn = (node: string) => pair.lab.host(node).pods[0] ?? assert.fail(node);
  const targets = () => [
    `${podOn("two-2").address} ${SINK_PORT}`,
    `${podOn("two-2").address} ${OTHER_PORT}`,
    `${podOn("two-1").address} ${SINK_PORT}`,
  ];
  const assertReaches = (expected: readonly string[]) =>
    eventually(async () => assert.deepEqual(await answering(podOn("one-4").target, targets()), expected));

  before(async () => {
    pair = await JoinedPair.start();
  });
  after(() => pair?.stop());

  test("reaches only what is listed, and can still be reached", async () => {
    await assertReaches(targets());
    const { pods, tunnels, services } = CLUSTER_RANGES.one;
    const { address } = podOn("two-2");
    const data = {
      one: `${pods}, ${tunnels}, ${services}, 10.1.0.0/24`,
      "_allow.one": `${address}:${SINK_PORT}/tcp ${address}/icmp`,
    };
    const { api } = pair.lab.cluster("two").controlPlane;
    await api.expect("POST", CONFIG_MAPS, { metadata: { name: "clustermesh-accept" }, data });
    await assertReaches(targets().slice(0, 1));
    const back = [`${podOn("one-4").address} ${OTHER_PORT}`];
    assert.deepEqual(await answering(podOn("two-1").target, back), back);
  });

  test("reports no broken path, and keeps its standbys ready", async () => {
    // Long enough for the path checks to report a tunnel that does not answer.
    await sleep(35_000);
    await waitUntilSettled(pair.lab.nodes, { paths: [], leaders: ["one-1", "two-1"] });
    for (const node of pair.lab.nodes)
      assert.equal(await metricOf(node, "kilomesh_broken_paths"), 0, node.name);
  });

  test("keeps its limits and its connections when it fails over", async () => {
    assertRecovered(await pair.disruptLeader(GATEWAY_FAULTS["dead machine"]));
    await assertReaches(targets().slice(0, 1));
  });
});
