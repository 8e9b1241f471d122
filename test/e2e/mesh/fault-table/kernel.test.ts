/** Other programs change a host's links, routes and rules, and the agent reacts to the netlink events. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { metricOf } from "../../../../bench/mesh/demo-mesh.ts";
import { cpuOf } from "../../../../bench/process.ts";
import { runIp } from "../../../../src/lab/hosts/command.ts";
import { applyFault, fingerprint, type LabHost } from "../../../../src/lab/index.ts";
import { eventually, FaultMesh } from "./mesh.ts";
import { TABLE } from "./table.ts";

const THROUGH_S1 = [
  ["n2", "s1"],
  ["s1", "h1"],
] as const;
const AVOIDING_S1 = [["h1", "n2"]] as const;
const THROUGH_N2 = [
  ["n2", "s1"],
  ["h1", "n2"],
] as const;
const AVOIDING_N2 = [["s1", "h1"]] as const;

/** The protocol number that marks the agent's routes and rules. */
const KG = "proto 171";

/** Route changes, each of which is a netlink event. The socket buffer holds about 10,000. */
const EVENTS = 40_000;

/** CPU seconds allowed while 1,000 foreign routes are added and deleted. A few hundredths are typical. */
const MAX_CPU_SECONDS = 1.5;

describe("changes to a host's network configuration", () => {
  let mesh: FaultMesh;

  before(async () => {
    mesh = await FaultMesh.up();
  });

  after(() => mesh?.down());

  test(TABLE["uplink-cut"].fault, async (t) => {
    const flows = { through: THROUGH_S1, elsewhere: AVOIDING_S1, unavoidable: 600 };
    await mesh.assertLoss(t, "uplink-cut", flows, async () => {
      for (let times = 0; times < 3; times += 1) {
        const heal = await applyFault(mesh.lab, { fault: "cut", host: "s1", link: "internet" });
        await sleep(2_000);
        await heal();
        await sleep(2_000);
      }
    });
  });

  test(TABLE["uplink-flapped"].fault, async (t) => {
    const [s1, n2] = [mesh.host("s1"), mesh.host("n2")];
    await mesh.assertLoss(t, "uplink-flapped", { through: THROUGH_S1, elsewhere: AVOIDING_S1 }, async () => {
      await runIp(s1.target, ["link set eth0 down", "link set eth0 up"]);
      await runIp(s1.target, ["route replace default via 192.0.2.1 dev eth0 onlink"]);
    });
    await mesh.assertLoss(t, "uplink-flapped", { through: THROUGH_N2, elsewhere: AVOIDING_N2 }, async () => {
      await runIp(n2.target, ["link set eth1 down", "link set eth1 up"]);
    });
  });

  test(TABLE["link-deleted"].fault, async (t) => {
    const flows = { through: THROUGH_S1, elsewhere: AVOIDING_S1 };
    await mesh.assertLoss(t, "link-deleted", flows, () =>
      applyFault(mesh.lab, { fault: "delete-link", host: "s1" }),
    );
  });

  test(TABLE["firewall-flushed"].fault, async (t) => {
    for (const name of ["s1", "h1"] as const) {
      const host = mesh.host(name);
      const before = await fingerprint(host);
      await mesh.assertLoss(t, "firewall-flushed", { through: THROUGH_S1, elsewhere: [] }, () =>
        applyFault(mesh.lab, { fault: "flush-firewall", host: name }),
      );
      await waitUntilRestored(host, before);
    }
  });

  test(TABLE["route-deleted"].fault, async (t) => {
    for (const [name, flows] of [
      ["s1", { through: THROUGH_S1, elsewhere: AVOIDING_S1 }],
      ["n2", { through: THROUGH_N2, elsewhere: AVOIDING_N2 }],
    ] as const) {
      const host = mesh.host(name);
      const before = await fingerprint(host);
      await mesh.assertLoss(t, "route-deleted", flows, () => deleteRoutes(host));
      await waitUntilRestored(host, before);
    }
  });

  test(TABLE["events-overrun"].fault, async (t) => {
    const s1 = mesh.host("s1");
    const before = await fingerprint(s1);
    const drops = await droppedEvents(s1);
    const failovers = await mesh.metric("kilomesh_failovers_total");
    const flows = { through: THROUGH_S1, elsewhere: AVOIDING_S1, unavoidable: 80 };
    await mesh.assertLoss(t, "events-overrun", flows, async () => {
      s1.kg?.signal("SIGSTOP");
      await churnRoutes(s1, EVENTS / 2, "table 999");
      await deleteRoutes(s1);
      // Past the failover timeout, n2 replaces its healthy leader unless the first reply of s1 reports the repair.
      await sleep(800);
      s1.kg?.signal("SIGCONT");
    });
    assert.equal(await mesh.metric("kilomesh_failovers_total"), failovers);
    assert.ok((await droppedEvents(s1)) > drops, "the socket did not overflow");
    await waitUntilRestored(s1, before);
  });

  test(TABLE["foreign-routes"].fault, async (t) => {
    const n2 = mesh.host("n2");
    const before = await fingerprint(n2);
    const pid = n2.kg?.pid ?? 0;
    const applies = await metricOf(n2, "kilomesh_applies_total");
    const cpu = cpuOf(pid);
    await mesh.assertLoss(t, "foreign-routes", { through: THROUGH_N2, elsewhere: AVOIDING_N2 }, async () => {
      const changes = foreignRoutes(1_000);
      await runIp(
        n2.target,
        changes.map((route) => `route add ${route} dev eth1`),
      );
      await sleep(2_000);
      assert.equal(
        (await n2.run(["ip", "route", "show", "dev", "eth1", "proto", "boot"])).trim().split("\n").length,
        1_000,
      );
      await runIp(
        n2.target,
        changes.map((route) => `route del ${route} dev eth1`),
      );
      await sleep(1_000);
    });
    const spent = cpuOf(pid) - cpu;
    t.diagnostic(`${spent.toFixed(2)} s of CPU`);
    assert.ok(spent < MAX_CPU_SECONDS, `the agent took ${spent} s of CPU`);
    assert.equal(await metricOf(n2, "kilomesh_applies_total"), applies);
    assert.equal(await fingerprint(n2), before);
  });
});

async function waitUntilRestored(host: LabHost, expected: string): Promise<void> {
  await eventually(`${host.name} is restored`, async () => (await fingerprint(host)) === expected);
}

/**
 * Deletes the agent's unicast routes and policy rules. The unreachable routes stay, which prevents
 * unencrypted leaks.
 */
async function deleteRoutes(host: LabHost): Promise<void> {
  await host.run([
    "sh",
    "-c",
    `ip route flush table main ${KG} type unicast; ip route flush table 1107 type unicast; ip rule | sed -n 's/^\\([0-9]*\\):.*lookup 1107.*/\\1/p' | while read -r priority; do ip rule del priority "$priority"; done`,
  ]);
}

/** Returns host addresses that are unused in the lab. */
function foreignRoutes(count: number): string[] {
  return Array.from(
    { length: count },
    (_, index) => `172.${20 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}`,
  );
}

async function churnRoutes(host: LabHost, count: number, where: string): Promise<void> {
  const routes = foreignRoutes(count);
  await runIp(
    host.target,
    routes.map((route) => `route add ${route} dev lo ${where}`),
  );
  await runIp(
    host.target,
    routes.map((route) => `route del ${route} dev lo ${where}`),
  );
}

/** Counts the events dropped by full netlink sockets: the Drops column of /proc/net/netlink. */
async function droppedEvents(host: LabHost): Promise<number> {
  const [, ...sockets] = (await host.run(["cat", "/proc/net/netlink"])).trim().split("\n");
  return sockets.reduce((sum, line) => sum + Number(line.trim().split(/ +/)[8] ?? 0), 0);
}
