/** What somebody else does to a host's links, routes and rules, and what the kernel tells of it. */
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
const BESIDE_S1 = [["h1", "n2"]] as const;
const THROUGH_N2 = [
  ["n2", "s1"],
  ["h1", "n2"],
] as const;
const BESIDE_N2 = [["s1", "h1"]] as const;

/** kg's own mark on routes and rules. */
const KG = "proto 171";

/** Each of them is an event; some 10,000 fit into the socket's buffer. */
const EVENTS = 40_000;

/** Seconds of CPU that an agent may take for 1,000 foreign routes that come and go. It takes some hundredths. */
const LITTLE_CPU = 1.5;

describe("a host's kernel", () => {
  let mesh: FaultMesh;

  before(async () => {
    mesh = await FaultMesh.up();
  });

  after(() => mesh?.down());

  test(TABLE["uplink-cut"].fault, async (t) => {
    const ways = { through: THROUGH_S1, elsewhere: BESIDE_S1, own: 600 };
    await mesh.judge(t, "uplink-cut", ways, async () => {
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
    await mesh.judge(t, "uplink-flapped", { through: THROUGH_S1, elsewhere: BESIDE_S1 }, async () => {
      await runIp(s1.site, ["link set eth0 down", "link set eth0 up"]);
      await runIp(s1.site, ["route replace default via 192.0.2.1 dev eth0 onlink"]);
    });
    await mesh.judge(t, "uplink-flapped", { through: THROUGH_N2, elsewhere: BESIDE_N2 }, async () => {
      await runIp(n2.site, ["link set eth1 down", "link set eth1 up"]);
    });
  });

  test(TABLE["link-deleted"].fault, async (t) => {
    const ways = { through: THROUGH_S1, elsewhere: BESIDE_S1 };
    await mesh.judge(t, "link-deleted", ways, () =>
      applyFault(mesh.lab, { fault: "delete-link", host: "s1" }),
    );
  });

  test(TABLE["firewall-flushed"].fault, async (t) => {
    for (const name of ["s1", "h1"] as const) {
      const host = mesh.host(name);
      const before = await fingerprint(host);
      await mesh.judge(t, "firewall-flushed", { through: THROUGH_S1, elsewhere: [] }, () =>
        applyFault(mesh.lab, { fault: "flush-firewall", host: name }),
      );
      await becomes(host, before);
    }
  });

  test(TABLE["route-deleted"].fault, async (t) => {
    for (const [name, ways] of [
      ["s1", { through: THROUGH_S1, elsewhere: BESIDE_S1 }],
      ["n2", { through: THROUGH_N2, elsewhere: BESIDE_N2 }],
    ] as const) {
      const host = mesh.host(name);
      const before = await fingerprint(host);
      await mesh.judge(t, "route-deleted", ways, () => deleteRoutes(host));
      await becomes(host, before);
    }
  });

  test(TABLE["events-overrun"].fault, async (t) => {
    const s1 = mesh.host("s1");
    const before = await fingerprint(s1);
    const drops = await droppedEvents(s1);
    await mesh.judge(t, "events-overrun", { through: THROUGH_S1, elsewhere: BESIDE_S1 }, async () => {
      s1.kg?.signal("SIGSTOP");
      await routesComeAndGo(s1, EVENTS / 2, "table 999");
      await deleteRoutes(s1);
      s1.kg?.signal("SIGCONT");
    });
    assert.ok((await droppedEvents(s1)) > drops, "the socket held all events: nothing is shown");
    await becomes(s1, before);
  });

  test(TABLE["foreign-routes"].fault, async (t) => {
    const n2 = mesh.host("n2");
    const before = await fingerprint(n2);
    const pid = n2.kg?.pid ?? 0;
    const applies = await metricOf(n2, "kilomesh_applies_total");
    const cpu = cpuOf(pid);
    await mesh.judge(t, "foreign-routes", { through: THROUGH_N2, elsewhere: BESIDE_N2 }, async () => {
      const changes = foreignRoutes(1_000);
      await runIp(
        n2.site,
        changes.map((route) => `route add ${route} dev eth1`),
      );
      await sleep(2_000);
      assert.equal(
        (await n2.run(["ip", "route", "show", "dev", "eth1", "proto", "boot"])).trim().split("\n").length,
        1_000,
      );
      await runIp(
        n2.site,
        changes.map((route) => `route del ${route} dev eth1`),
      );
      await sleep(1_000);
    });
    const spent = cpuOf(pid) - cpu;
    t.diagnostic(`${spent.toFixed(2)} s of CPU`);
    assert.ok(spent < LITTLE_CPU, `the agent took ${spent} s of CPU`);
    assert.equal(await metricOf(n2, "kilomesh_applies_total"), applies);
    assert.equal(await fingerprint(n2), before);
  });
});

async function becomes(host: LabHost, wanted: string): Promise<void> {
  await eventually(`${host.name} is as it was`, async () => (await fingerprint(host)) === wanted);
}

/** All routes and rules of kg that packets follow, at one blow. What stands behind them stays: it keeps packets from leaving in clear. */
async function deleteRoutes(host: LabHost): Promise<void> {
  await host.run([
    "sh",
    "-c",
    `ip route flush table main ${KG} type unicast; ip route flush table 1107 type unicast; ip rule | sed -n 's/^\\([0-9]*\\):.*lookup 1107.*/\\1/p' | while read -r priority; do ip rule del priority "$priority"; done`,
  ]);
}

/** Prefixes that nothing else here has. */
function foreignRoutes(count: number): string[] {
  return Array.from(
    { length: count },
    (_, index) => `172.${20 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}`,
  );
}

async function routesComeAndGo(host: LabHost, count: number, where: string): Promise<void> {
  const routes = foreignRoutes(count);
  await runIp(
    host.site,
    routes.map((route) => `route add ${route} dev lo ${where}`),
  );
  await runIp(
    host.site,
    routes.map((route) => `route del ${route} dev lo ${where}`),
  );
}

/** Events that were dropped because the socket of who listens was full (proc(5), net/netlink). */
async function droppedEvents(host: LabHost): Promise<number> {
  const [, ...sockets] = (await host.run(["cat", "/proc/net/netlink"])).trim().split("\n");
  return sockets.reduce((sum, line) => sum + Number(line.trim().split(/ +/)[8] ?? 0), 0);
}
