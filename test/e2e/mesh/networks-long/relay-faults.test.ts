/** Relays under faults. Each test has its own mesh, and they mostly wait. */
import assert from "node:assert/strict";
import { describe, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  applyFault,
  type FaultSpec,
  measureDisruption,
  readFailoverStatus,
  waitForStandby,
  waitUntilReady,
} from "../../../../src/lab/index.ts";
import { untilFinding } from "../../kgctl/doctor-support.ts";
import { release } from "../../release/compatibility/released.ts";
import {
  assertSurvives,
  disrupt,
  podsOf,
  relayOf,
  threeClouds,
  twoSymmetricNats,
  untilRelay,
} from "../networks/relays.ts";
import { eventually, Network } from "../networks/support.ts";

const HOMES = ["h1", "o1"] as const;
const CLOUDS = ["a1", "b1"] as const;

async function start(t: TestContext, scenario: string) {
  const network = await Network.start(scenario);
  t.after(() => network.stop());
  await network.lab.publishAgents();
  await network.assertReachable();
  const fault = (spec: FaultSpec) => applyFault(network.lab, spec);
  const survives = async ([one, two]: readonly [string, string], action: () => Promise<unknown>) => {
    const disruption = await disrupt(network, podsOf(network, one, two), action);
    t.diagnostic(`outage: ${Math.round(disruption.outage)} ms`);
    assertSurvives(disruption);
  };
  return { network, fault, survives };
}

describe("relays", { concurrency: 2 }, () => {
  for (const both of [true, false]) {
    test(`route around a path that is broken in ${both ? "both directions" : "one direction"}, and return`, async (t) => {
      const { network, fault, survives } = await start(t, threeClouds());
      let heal = async () => {};
      await survives(CLOUDS, async () => {
        heal = await fault({ fault: "drop", from: "a1", to: "b1", both });
      });
      await untilRelay(network, CLOUDS, "c1");
      const { fix } = await untilFinding(network.lab, "warning tunnel-relayed a1 b1");
      assert.match(fix, /UDP port 51820 to 203\.0\.113\.21\b/);
      // The probes of the direct path must not disturb the tunnel.
      const quiet = await measureDisruption(network.lab, podsOf(network, ...CLOUDS), () => sleep(25_000));
      assert.equal(quiet.lost, 0);
      await survives(CLOUDS, () => heal().then(() => untilRelay(network, CLOUDS, undefined)));
      assert.deepEqual(await network.leaks(), []);
    });
  }

  test("survive a dead relay and a NAT restart while the API server is down", async (t) => {
    const { network, fault, survives } = await start(t, twoSymmetricNats({ sizes: [2, 1, 1] }));
    await waitForStandby(network.lab.host("c2"));
    await untilRelay(network, HOMES, "c1");
    await fault({ fault: "api-away" });
    await survives(HOMES, () => fault({ fault: "cut", host: "c1" }));
    await untilRelay(network, HOMES, "c2");
    await survives(HOMES, () => fault({ fault: "nat-forget", place: "home" }));
    assert.deepEqual(await network.leaks(), []);
  });

  test("survive a failover at either end", async (t) => {
    const { network, fault, survives } = await start(t, twoSymmetricNats({ sizes: [1, 2, 2] }));
    for (const [one, two] of [HOMES, ["h2", "o1"], ["h1", "o2"], ["h2", "o2"]] as const)
      await untilRelay(network, [one, two], "c1");
    for (const [leader, standby] of [
      ["h1", "h2"],
      ["o1", "o2"],
    ] as const) {
      await waitForStandby(network.lab.host(standby));
      await survives(["h2", "o2"], () => fault({ fault: "cut", host: leader }));
      assert.equal((await readFailoverStatus(network.lab.host(standby)))?.leader, standby);
    }
    assert.deepEqual(await network.leaks(), []);
  });

  test("do not let a relayed gateway take the lead back from one with a direct path", async (t) => {
    const { network, fault } = await start(
      t,
      threeClouds({ sizes: [2, 1, 1], flags: ["--failover-hold=5s"] }),
    );
    const leader = async () => (await readFailoverStatus(network.lab.host("a2")))?.leader;
    await waitForStandby(network.lab.host("a2"));
    const heal = await fault({ fault: "drop", from: "a1", to: "b1" });
    // A standby samples the other locations, and may or may not notice this fault. A cordon makes sure.
    const uncordon = await fault({ fault: "cordon", host: "a1" });
    await eventually(async () => assert.equal(await leader(), "a2"));
    await untilRelay(network, CLOUDS, "c1", 90_000);
    await uncordon();
    await sleep(25_000);
    assert.equal(await leader(), "a2");
    assert.match((await untilFinding(network.lab, "warning tunnel-relayed a1 b1")).cause, /standby tunnel/);
    await heal();
    await eventually(async () => assert.equal(await leader(), "a1"), 90_000);
  });

  test("follow the annotation", async (t) => {
    const { network, fault, survives } = await start(
      t,
      twoSymmetricNats({ sizes: [2, 1, 1], flags: ["--mesh-granularity=full"] }),
    );
    const annotate = (host: string, value: string) =>
      fault({ fault: "annotate-node", host, annotations: { "kilomesh.io/relay": value } });
    await untilRelay(network, HOMES, "c1");
    await survives(HOMES, () => annotate("c2", "prefer").then(() => untilRelay(network, HOMES, "c2")));
    await survives(HOMES, () => annotate("c2", "never").then(() => untilRelay(network, HOMES, "c1")));
    await annotate("c1", "never");
    await untilRelay(network, HOMES, undefined);
    const [home, office] = podsOf(network, ...HOMES);
    assert.equal((await home.prober.pings(office.address, 100, 1_000)).ok, false);
    assert.deepEqual(await network.leaks(), []);
  });

  test("return to a private network, and work in an IPv6 subnet", async (t) => {
    const { network, survives } = await start(
      t,
      `
name: two nodes on one LAN
kg: [--encapsulate=never, --mesh-granularity=full, --subnet=fd04::/64]
ends: [pods]
places:
  - { name: cloud, lan: 10.1.0.0/24, hosts: [{ name: c1, public: 203.0.113.11 }] }
  - { name: home, lan: 192.168.1.0/24, nat: { address: 198.51.100.7 }, hosts: [{ name: h1 }, { name: h2 }] }
`,
    );
    const ends = ["h1", "h2"] as const;
    const block =
      "table ip block { chain c { type filter hook input priority 0; ip saddr 192.168.1.0/24 meta l4proto udp drop; }; }";
    await survives(ends, () => network.sh("h1", `nft '${block}'`));
    await untilRelay(network, ends, "c1");
    await survives(ends, () =>
      network.sh("h1", "nft delete table ip block").then(() => untilRelay(network, ends, undefined)),
    );
    assert.match(await network.sh("h1", "wg show kilo0 endpoints"), /\t192\.168\.1\.\d+:51820$/m);
    await network.assertReachable();
    assert.deepEqual(await network.leaks(), []);
  });

  test("keep forwarding for nodes whose agents are gone", async (t) => {
    const { network } = await start(t, twoSymmetricNats());
    await untilRelay(network, HOMES, "c1");
    const disruption = await measureDisruption(network.lab, podsOf(network, ...HOMES), async () => {
      await Promise.all(["c1", "o1"].map((name) => network.lab.host(name).stopKg()));
      await eventually(async () => assert.match(network.log("h1"), /node-late.*c1/), 120_000);
      await sleep(10_000);
    });
    assert.equal(disruption.lost, 0);
  });

  for (const version of ["6704dade", "36eba79"]) {
    test(`end with a rollback to ${version}, and leave nothing behind`, async (t) => {
      const { network } = await start(t, twoSymmetricNats());
      await untilRelay(network, HOMES, "c1");
      const home = network.lab.host("h1");
      const current = home.kgOptions;
      await home.stopKg();
      await home.startKg({ ...current, command: [`${release(version)}/bin/kg`] });
      const show = "ip address show kilo0; ip route; ip rule; wg show kilo0 allowed-ips; nft list ruleset";
      await eventually(async () => {
        for (const name of ["h1", "o1", "c1"]) {
          // The blocks are 10.4.64.0/18.
          assert.doesNotMatch(
            await network.sh(name, show),
            /10\.4\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\.|sport (set )?1109/,
            name,
          );
        }
      }, 60_000);
      assert.equal(await relayOf(network, "o1", "h1"), undefined);
      await network.assertReachable("pod-c1 -> *");
      await home.stopKg();
      await home.startKg(current);
      await waitUntilReady(home);
      await network.assertReachable();
      await untilRelay(network, HOMES, "c1");
      assert.deepEqual(await network.leaks(), []);
    });
  }
});
