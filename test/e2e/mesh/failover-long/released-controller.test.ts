/** The ClusterMesh controller of 36eba79 knows nothing of failover. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { HUB_USER } from "../../../../src/lab/control-plane/rbac.ts";
import { readFailoverStatus } from "../../../../src/lab/index.ts";
import { PEER_ANNOTATIONS } from "../../../../src/mesh/index.ts";
import { release } from "../../release/compatibility/released.ts";
import { JoinedPair } from "../failover/joined-clusters.ts";
import { assertNoLoss, assertRecovered } from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

const RELEASED = release("36eba79");

describe("a cordoned gateway of a joined cluster", () => {
  let pair: JoinedPair;
  before(async () => {
    pair = await JoinedPair.start();
  });
  after(() => pair?.stop());

  const cordon = (node: string, unschedulable: boolean) =>
    pair.lab.cluster("one").controlPlane.patchNode(node, { spec: { unschedulable } });

  test("hands over, and the current controller follows", async (t) => {
    const { heal: _, ...disruption } = await pair.disruptLeader((host) => ({ fault: "cordon", host }));
    t.diagnostic(JSON.stringify(disruption));
    assertRecovered(disruption);
  });

  test("serves the other cluster again after a rollback of the controller, which removes what was added", async (t) => {
    const kubeconfig = pair.lab.state.write(
      "released.conf",
      pair.joined.hub.controlPlane.kubeconfigOf(HUB_USER.name),
    );
    const disruption = await pair.measure(async () => {
      await pair.joined.controller.stop();
      const command = [`${RELEASED}/bin/kg`, "clustermesh", `--kubeconfig=${kubeconfig}`];
      await pair.lab.host("api-one").startDaemon("released", command, { POD_NAMESPACE: "clustermesh" });
      await eventually(async () => {
        const peers = [...(await pair.peersIn("one")), ...(await pair.peersIn("two"))];
        assert.deepEqual(
          peers.map(({ name }) => name),
          ["all--two--two-1", "all--one--one-1"],
        );
        const objects = JSON.stringify(await pair.lab.cluster("one").controlPlane.objects());
        assert.ok(!objects.includes(PEER_ANNOTATIONS.gateways), "a Peer still names a gateway");
      });
      await sleep(2000);
    });
    t.diagnostic(JSON.stringify(disruption));
    assertRecovered(disruption);
  });

  test("keeps serving the released controller's Peers through further handovers", async () => {
    const leader = async () => (await readFailoverStatus(pair.lab.host("one-4")))?.leader;
    const handOver = async (to: string) => {
      await cordon(to, false);
      for (const node of ["one-1", "one-2", "one-3"]) if (node !== to) await cordon(node, true);
      await eventually(async () => assert.equal(await leader(), to));
      // Agents postpone their reconcile after a switch, and miss an uncordon if a cordon follows too soon.
      await eventually(async () => {
        for (const node of ["one-1", "one-2"])
          assert.equal((await readFailoverStatus(pair.lab.host(node)))?.preferred, to);
      });
      await sleep(1000);
    };
    await handOver("one-1");
    assertNoLoss(await pair.measure(() => handOver("one-2")));
    assert.equal(await pair.leader(), "one-1");
  });
});
