/** Paused check-ins with real kubelets and the real node controller. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Lab, waitUntilSettled } from "../../../src/lab/index.ts";
import type { DoctorReport } from "../../../src/status/doctor/index.ts";
import { KGCTL } from "../kgctl/support.ts";
import { installLastVersion, rollBack, upgrade } from "./chart.ts";
import { RealCluster, until } from "./cluster.ts";
import { kubeconfigOf } from "./kubeconfig.ts";
import { startLab, stopLab } from "./lab.ts";
import { pings } from "./pods.ts";
import { CLUSTER } from "./scenario.ts";
import { Traffic } from "./traffic.ts";

describe("paused check-ins in a real cluster", () => {
  let lab: Lab;
  let cluster: RealCluster;
  let traffic: Traffic;

  before(async () => {
    lab = await startLab(CLUSTER);
    const hosts = ["api", "north-1", "north-2", "home-1"].map((name) => lab.host(name));
    cluster = await RealCluster.start({ lab, hosts, podRange: "10.244.0.0/16" });
    await installLastVersion(cluster);
    traffic = await Traffic.start(cluster);
    for (const { node, address } of traffic.probes)
      await until(`${node} is reachable`, () => pings(traffic.on("api"), address));
    await waitUntilSettled(hosts, { paths: [] });
  });
  after(() => stopLab(lab));

  async function lastSeen(): Promise<string[]> {
    const path = "{.items[*].metadata.annotations.kilo\\.squat\\.ai/last-seen}";
    return (await cluster.kubectl(["get", "nodes", `--output=jsonpath=${path}`])).trim().split(" ");
  }

  const untilPaused = (expected: boolean) =>
    until(`paused is ${expected} on all nodes`, async () =>
      (await lastSeen()).every((value) => (value === "1") === expected),
    );

  it("switching them off and on, and a plain rollback to the last release, lose no packet", async () => {
    const lost = await traffic.lostDuring(async () => {
      await upgrade(cluster, "agent.checkIns=false");
      await untilPaused(true);
      await rollBack(cluster);
      await untilPaused(false);
      await upgrade(cluster, "agent.checkIns=false");
      await untilPaused(true);
      await upgrade(cluster, "agent.checkIns=true");
      await untilPaused(false);
      await upgrade(cluster, "agent.checkIns=false");
      await untilPaused(true);
    });
    assert.deepEqual(lost, []);
  });

  it("the end of a dead node's Lease makes it stale, and it pauses again after its reboot", async (t) => {
    const admin = lab.state.write("doctor.conf", kubeconfigOf(cluster.kubernetes, "admin"));
    const errors = async () => {
      const { stdout } = await cluster.controlPlane.execute([
        KGCTL,
        "doctor",
        "-o",
        "json",
        `--kubeconfig=${admin}`,
      ]);
      const { findings }: DoctorReport = JSON.parse(stdout);
      const named = findings.filter(({ severity }) => severity === "error");
      return named.flatMap(({ code, objects }) => objects.map(({ name }) => `${code} ${name}`));
    };
    const killedAt = Date.now();
    await cluster.kill(lab.host("north-2"));
    await until("doctor names the node", async () =>
      (await errors()).some((each) => each.endsWith(" north-2")),
    );
    t.diagnostic(`doctor named the dead node after ${(Date.now() - killedAt) / 1000} s`);
    const api = await lab.host("api").prober();
    const isStale = async () => (await api.http("http://127.0.0.1:1107/status")).body.includes("node-stale");
    await until("the agents take it for stale", isStale, 180_000);
    t.diagnostic(`it was stale after ${(Date.now() - killedAt) / 1000} s`);

    await cluster.boot(lab.host("north-2"));
    await until("it is back", async () => !(await isStale()));
    await untilPaused(true);
    await sleep(5_000);
    await until("doctor finds no error", async () => (await errors()).length === 0);
  });
});
