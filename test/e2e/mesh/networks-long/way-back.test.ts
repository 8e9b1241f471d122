/** Nodes return from an outage that made them stale, although their way to the API server is through the mesh. */
import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import {
  applyFault,
  isNeighbourCheckReply,
  meshPrefixes,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import { ProxiedCluster } from "../networks/proxied-api.ts";
import { eventually } from "../networks/support.ts";

const ONE_LAN = `
  - name: cloud
    lan: 10.1.0.0/24
    hosts:
      - { name: server, public: 203.0.113.1 }
      - { name: cut, public: 203.0.113.2 }
      - { name: agentless, public: 203.0.113.3 }
      - { name: rebooted, public: 203.0.113.4 }`;

/** The server follows `gateway`, and each worker leads a location of its own. */
const REMOTE_WORKERS = `
  - name: cloud
    lan: 10.1.0.0/24
    hosts: [{ name: gateway, public: 203.0.113.1 }, { name: server, public: 203.0.113.2 }]
  - { name: a, lan: 10.2.0.0/24, hosts: [{ name: cut, public: 203.0.113.3 }] }
  - { name: home, lan: 192.168.1.0/24, nat: { address: 198.51.100.1 }, hosts: [{ name: agentless }] }
  - { name: b, lan: 10.3.0.0/24, hosts: [{ name: rebooted, public: 203.0.113.4 }] }`;

/** `boss` leads the workers, the next two are its standbys, and the last is a follower. */
const ONE_REMOTE_LOCATION = `
  - { name: cloud, lan: 10.1.0.0/24, hosts: [{ name: server, public: 203.0.113.1 }] }
  - name: far
    lan: 10.2.0.0/24
    hosts:
      - { name: boss, public: 203.0.113.2 }
      - { name: cut, public: 203.0.113.3 }
      - { name: idle, public: 203.0.113.4 }
      - { name: rebooted, public: 203.0.113.5 }`;

const TWO_REMOTE_GATEWAYS = `
  - { name: cloud, lan: 10.1.0.0/24, hosts: [{ name: server, public: 203.0.113.1 }] }
  - name: far
    lan: 10.2.0.0/24
    hosts: [{ name: boss, public: 203.0.113.2 }, { name: deputy, public: 203.0.113.3 }]`;

const IPV6 = `
  - { name: cloud, lan6: "fd00:1::/64", hosts: [{ name: server, public6: "2001:db8::1" }] }
  - { name: a, lan6: "fd00:2::/64", hosts: [{ name: agentless, public6: "2001:db8::2" }] }
  - { name: b, lan6: "fd00:3::/64", hosts: [{ name: rebooted, public6: "2001:db8::3" }] }`;

const TWO_SERVERS = `
  - { name: a, lan: 10.1.0.0/24, hosts: [{ name: server1, public: 203.0.113.1 }] }
  - { name: b, lan: 10.2.0.0/24, hosts: [{ name: server2, public: 203.0.113.2 }] }
  - { name: c, lan: 10.3.0.0/24, hosts: [{ name: worker, public: 203.0.113.3 }] }`;

describe("a stale node finds its way back", { concurrency: 2 }, () => {
  const workers = { running: ["cut"], stopped: ["agentless"], rebooted: ["rebooted"] };

  it("on one LAN with granularity full", async (t) => {
    await assertReturn(await start(t, ONE_LAN, "--mesh-granularity=full"), "server", workers);
  });

  it("on one LAN with strict reverse path filtering", async (t) => {
    await assertReturn(await start(t, ONE_LAN, "--mesh-granularity=full", true), "server", workers);
  });

  for (const granularity of ["location", "cross"]) {
    it(`from other locations and from behind NAT, with granularity ${granularity}`, async (t) => {
      await assertReturn(
        await start(t, REMOTE_WORKERS, `--mesh-granularity=${granularity}`),
        "server",
        workers,
      );
    });
  }

  it("as a standby or follower", async (t) => {
    await assertReturn(await start(t, ONE_REMOTE_LOCATION), "server", { ...workers, stopped: ["idle"] });
  });

  for (const state of ["running", "stopped", "restarted"] as const) {
    it(`as a leader that was replaced, with its agent ${state} and no way outside the mesh`, async (t) => {
      const cluster = await start(t, TWO_REMOTE_GATEWAYS);
      await cluster.setPeering("delete");
      await assertReturn(cluster, "server", { [state]: ["boss"] });
    });
  }

  it("as the follower of a dead leader, without failover", async (t) => {
    const cluster = await start(t, TWO_REMOTE_GATEWAYS, "--failover=false");
    await applyFault(cluster.network.lab, { fault: "power-off", host: "boss" });
    await cluster.assertStale("server", ["boss", "deputy"]);
    // It takes two silences of the API server: after the first, the leader still has its grace period.
    await cluster.assertStale("deputy", ["boss"], 400_000);
    await cluster.assertStale("server", ["boss"]);
    await cluster.assertReachesApi("deputy");
  });

  it("over IPv6", async (t) => {
    await assertReturn(await start(t, IPV6), "server", { ...workers, running: [] });
  });

  it("when all servers and workers were cut off from each other, with no way outside the mesh", async (t) => {
    const cluster = await start(t, TWO_SERVERS);
    await cluster.setPeering("delete");
    // Without etcd, a server cannot check in either.
    await assertReturn(cluster, "server1", {
      running: ["worker"],
      stopped: ["server2"],
      alsoCut: ["server1"],
    });
  });
});

it("a node that has just joined behind a proxy sees changes, although the new route cut its watches", async (t) => {
  const { network } = await start(t, TWO_REMOTE_GATEWAYS);
  const annotations = { "kilo.squat.ai/allowed-location-ips": "10.9.0.0/24" };
  await network.lab.controlPlane.patchNode("server", { metadata: { annotations } });
  // A watch times out by itself only after 150 s.
  await eventually(async () => assert.match(await network.sh("boss", "ip route"), /10\.9\.0\.0/), 75_000);
});

async function start(t: TestContext, places: string, flag = "--failover=true", isStrict = false) {
  const flags = `[--encapsulate=never, ${flag}]`;
  const pods = places === IPV6 ? "podFamilies: [IPv6]\n" : "";
  const yaml = `name: way back\nkg: ${flags}\n${pods}ends: [pods, nodes]\nplaces:${places}`;
  const cluster = await ProxiedCluster.start(yaml, isStrict);
  t.after(() => cluster.network.stop());
  await waitUntilSettled(cluster.network.lab.nodes);
  return cluster;
}

/** The nodes to cut off, by what happens to their agents and hosts meanwhile. */
type Outage = Partial<
  Record<"running" | "stopped" | "restarted" | "rebooted" | "alsoCut", readonly string[]>
>;

async function assertReturn(cluster: ProxiedCluster, observer: string, outage: Outage): Promise<void> {
  const { running = [], stopped = [], restarted = [], rebooted = [], alsoCut = [] } = outage;
  const { lab, plan } = cluster.network;
  const absent = [...running, ...stopped, ...restarted, ...rebooted];
  const capture = await lab.capture(
    "internet",
    meshPrefixes(plan)
      .map((each) => `net ${each}`)
      .join(" or "),
  );

  for (const name of [...absent, ...alsoCut]) await cluster.disconnect(name);
  for (const name of [...stopped, ...rebooted]) await lab.host(name).stopKg();
  await cluster.assertStale(observer, absent);
  for (const name of restarted) await lab.host(name).restartKg();
  for (const name of rebooted) await cluster.reboot(name);
  for (const name of [...running, ...stopped, ...restarted, ...alsoCut]) await cluster.reconnect(name);

  await Promise.all(
    absent.map(async (name) => {
      await cluster.assertReachesApi(name);
      if (!lab.host(name).kg?.running) await lab.host(name).startKg();
    }),
  );
  await cluster.assertStale(observer, []);
  await cluster.network.assertReachable(undefined, 90_000);
  const leaks = (await capture.stop()).filter(
    (packet) => rebooted.length === 0 || !isNeighbourCheckReply(packet, plan.scenario),
  );
  assert.deepEqual(leaks, [], "no pod traffic is unencrypted");
}
