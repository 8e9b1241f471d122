/** Follows docs/start/from-kilo.md under real kubelets, with a stand-in for Kilo. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { PEER_CRD } from "../../../src/api/index.ts";
import type { Lab } from "../../../src/lab/index.ts";
import { KGCTL } from "../kgctl/support.ts";
import { finishMigration, IN_NAMESPACE, installForMigration, upgrade } from "./chart.ts";
import { RealCluster, until } from "./cluster.ts";
import { CLEANED_UP, kiloStandIn, ROUTES } from "./kilo-stand-in.ts";
import { startLab, stopLab } from "./lab.ts";
import { pings } from "./pods.ts";
import { CLUSTER } from "./scenario.ts";
import { Traffic } from "./traffic.ts";

describe("a migration from Kilo in a real cluster", () => {
  let lab: Lab;
  let cluster: RealCluster;
  let traffic: Traffic;
  let values: string;

  before(async () => {
    lab = await startLab({ ...CLUSTER, name: "migration" });
    const hosts = ["api", "north-1", "north-2", "home-1"].map((name) => lab.host(name));
    cluster = await RealCluster.start({ lab, hosts, podRange: "10.244.0.0/16" });
    // Like a kernel device, this one outlives all pods.
    for (const host of hosts) await host.startDaemon("wireguard-go", ["wireguard-go", "-f", "kilo0"]);
    await cluster.kubectl(["annotate", "node", "home-1", "kilo.squat.ai/persistent-keepalive=10"]);
    await cluster.apply(PEER_CRD, ...kiloStandIn(cluster.kubernetes.url));
    traffic = await Traffic.start(cluster);
    await allPodsConnect();
  });
  after(() => stopLab(lab));

  it("installing the chart and migrating one node loses no packet, and restarts no other Kilo pod", async () => {
    const others = () => podsOf("app.kubernetes.io/name=kilo", "--field-selector=spec.nodeName!=north-1");
    const earlier = await others();
    await assertNoLoss(async () => {
      values = lab.state.write("values.yaml", await migrate("check", "--output=values"));
      await installForMigration(cluster, values);
      assert.match(await migrate("nodes", "north-1"), /Moved 1 node to Kilomesh; 3 left/);
    });
    assert.deepEqual([await others(), await cleanedUp()], [earlier, []]);
  });

  it("a node goes back to Kilo without Kilomesh's routes, and with its WireGuard device", async () => {
    assert.match(await migrate("back", "--all"), /Moved 1 node to Kilo; 0 left/);
    const routes = await lab.host("north-1").run(["cat", ROUTES]);
    assert.match(routes, /^10\.9\.0\.0\/24 dev kilo0/m);
    assert.doesNotMatch(routes, /unreachable|^10\.244\.\S+ via/m);
    await allPodsConnect();
  });

  it("the migration mode cannot be turned off while Kilo is installed", async () => {
    await assert.rejects(upgrade(cluster, "migration.enabled=false"), /keep migration.enabled=true/);
  });

  it("a run that was killed with Kilo frozen continues, and all nodes move without loss", async () => {
    await assertNoLoss(async () => {
      await cluster.kubectl(["label", "node", "api", "kilomesh.io/migration=freezing"]);
      await until("Kilo is frozen", async () => /^T/m.test(await lab.host("api").run(["ps", "-eo", "stat"])));
      assert.match(await migrate("nodes", "--all"), /Moved 4 nodes to Kilomesh; 0 left/);
    });
    assert.deepEqual(await cleanedUp(), []);
  });

  it("finishing loses no packet, and restarts no tunnel pod", async () => {
    const tunnels = () => podsOf("app.kubernetes.io/component=tunnel");
    const earlier = await tunnels();
    await assertNoLoss(async () => {
      await cluster.kubectl([...IN_NAMESPACE, "delete", "daemonset,serviceaccount", "kilo"]);
      await finishMigration(cluster, values);
      await cluster.kubectl(["label", "nodes", "--all", "kilomesh.io/migration-"]);
    });
    assert.equal(earlier.length, 4);
    assert.deepEqual(await tunnels(), earlier);
  });

  function migrate(...args: readonly string[]) {
    return cluster.run(KGCTL, ["migrate", ...args]);
  }

  async function assertNoLoss(change: () => Promise<void>) {
    assert.deepEqual(await traffic.lostDuring(change), []);
  }

  async function allPodsConnect() {
    for (const from of traffic.probes)
      for (const to of traffic.probes)
        await until(`${from.node} reaches ${to.node}`, () => pings(from, to.address));
  }

  async function podsOf(selector: string, ...flags: readonly string[]) {
    const args = ["get", "pods", `--selector=${selector}`, ...flags, "--output=name"];
    return (await cluster.kubectl([...IN_NAMESPACE, ...args])).trim().split("\n");
  }

  /** The nodes on which the stand-in has handled SIGTERM. */
  async function cleanedUp() {
    const results = await Promise.all(cluster.hosts.map((host) => host.execute(["test", "-e", CLEANED_UP])));
    return cluster.hosts.filter((_, index) => results[index]?.status === 0).map(({ name }) => name);
  }
});
