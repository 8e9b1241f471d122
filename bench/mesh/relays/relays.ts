/** Moves tunnels to relays and back under traffic, and measures what relays cost. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  applyFault,
  type Disruption,
  type LabHost,
  measureDisruption,
  waitForTraffic,
} from "../../../src/lab/index.ts";
import {
  disrupt,
  podsOf,
  relayOf,
  threeClouds,
  twoSymmetricNats,
  untilRelay,
} from "../../../test/e2e/mesh/networks/relays.ts";
import { Network } from "../../../test/e2e/mesh/networks/support.ts";
import { type Benchmark, count, median, quantity, repeat, seconds, sum, using } from "../../harness.ts";
import { preciseCpuOf } from "../../process.ts";
import { streamBetween } from "../../traffic/stream.ts";
import { makeLink, RAW, withoutMesh } from "../../traffic/tunnels.ts";

const RUNS = 5;
const STREAM_SECONDS = 3;
const HOMES = ["h1", "o1"] as const;
const CLOUDS = ["a1", "b1"] as const;

/** In each direction, between the relay and one end. */
const DETOUR_MS = 30;

export const relays: Benchmark = {
  name: "relays",
  title: "Relays",
  method: `Each time is the median of ${RUNS} runs in fresh labs, with 100 pings a second and a TCP connection in each direction. A new pair is two nodes behind symmetric NAT beside a public one, timed from when all three agents have been started and have a pod. The dead relay is the first of two public nodes. The broken path is between two of three public nodes, and its relay adds ${2 * DETOUR_MS} ms to the round trip. For throughput, one iperf3 stream alternates between the relayed tunnel and the same nesting configured by hand on the same hosts, while their agents are frozen and their firewall is removed. Idle CPU is that of three agents with direct paths, for 60 s, beside a lab with \`--relay=false\`.`,
  async run() {
    const homes = await repeat(RUNS, () =>
      using(Network.start(twoSymmetricNats({ sizes: [2, 1, 1] })), connectAndKillRelay),
    );
    const clouds = await repeat(RUNS, () => using(Network.start(threeClouds()), breakAndRepair));
    const rates = await using(Network.start(twoSymmetricNats()), compareThroughput);
    const [withRelays, without] = await Promise.all(
      [[], ["--relay=false"]].map((flags) => using(Network.start(threeClouds({ flags })), idleCpu)),
    );
    const timed = (name: string, values: readonly number[], goal: number) =>
      seconds(
        name,
        values.map((each) => each / 1_000),
        goal,
        `worst ${quantity(Math.max(...values) / 1_000, "s")}`,
      );
    const outages = (runs: readonly Disruption[]) => runs.map(({ outage }) => outage);
    const [dead, broken, returns] = [
      homes.map((run) => run.dead),
      clouds.map((run) => run.broken),
      clouds.map((run) => run.back),
    ];
    return {
      figures: [
        timed(
          "A new pair connects",
          homes.map(({ connectMs }) => connectMs),
          15,
        ),
        timed("Outage from a broken direct path", outages(broken), 10),
        timed("Outage from a dead relay", outages(dead), 10),
        timed(
          "Time until the return to a direct path",
          clouds.map(({ returnMs }) => returnMs),
          120,
        ),
        timed("Outage from that return", outages(returns), 0.1),
        count(
          "Broken TCP connections",
          [...dead, ...broken, ...returns].filter(({ connection }) => connection !== "ok").length,
        ),
        {
          name: "Throughput relative to nesting by hand",
          value: median(rates.map(({ mesh, raw }) => mesh / raw)),
          unit: "",
          goal: 0.9,
          kind: "minimum",
          note: `${quantity(median(rates.map(({ mesh }) => mesh)))} against ${quantity(median(rates.map(({ raw }) => raw)))} Mbit/s`,
        },
        {
          name: "Idle CPU relative to `--relay=false`",
          value: (withRelays ?? 0) / (without ?? 0),
          unit: "",
          goal: 1,
          kind: "size",
          note: `${quantity(withRelays ?? 0)} against ${quantity(without ?? 0)} % of a core for each agent`,
        },
      ],
    };
  },
};

async function connectAndKillRelay(network: Network) {
  const pods = podsOf(network, ...HOMES);
  const start = performance.now();
  if (!(await waitForTraffic(pods, 60_000))) throw new Error("the pair did not connect");
  const connectMs = performance.now() - start;
  await untilRelay(network, HOMES, "c1");
  await sleep(3_000 + Math.random() * 2_000);
  return {
    connectMs,
    dead: await disrupt(network, pods, () => applyFault(network.lab, { fault: "cut", host: "c1" })),
  };
}

async function breakAndRepair(network: Network) {
  const { lab } = network;
  const pods = podsOf(network, ...CLOUDS);
  await network.assertReachable();
  await applyFault(lab, { fault: "delay", from: "b1", to: "c1", milliseconds: DETOUR_MS });
  // Any phase of the path checks.
  await sleep(5_000 + Math.random() * 5_000);
  let [heal, returnMs] = [async () => {}, 0];
  const broken = await disrupt(network, pods, async () => {
    heal = await applyFault(lab, { fault: "drop", from: "a1", to: "b1" });
  });
  if ((await relayOf(network, ...CLOUDS)) !== "c1") throw new Error("the tunnel is not relayed");
  const back = await measureDisruption(lab, pods, async () => {
    await heal();
    const start = performance.now();
    await untilRelay(network, CLOUDS, undefined, 180_000);
    returnMs = performance.now() - start;
    await sleep(3_000);
  });
  return { broken, back, returnMs };
}

async function compareThroughput(network: Network) {
  const { lab } = network;
  const [home, office] = podsOf(network, ...HOMES);
  await network.assertReachable();
  const [relay, near, far] = [lab.host("c1"), lab.host("h1"), lab.host("o1")];
  await nestByHand(relay, [near, far]);
  const stream = () => streamBetween(lab, home, office, STREAM_SECONDS);
  const detours = [
    [near, office.address],
    [far, home.address],
    [relay, "192.0.2.1"],
  ] as const;
  return repeat(RUNS, async () => ({ mesh: await stream(), raw: await withoutMesh(detours, stream) }));
}

async function nestByHand(relay: LabHost, ends: readonly [LabHost, LabHost]): Promise<void> {
  const { link, port, table } = RAW;
  const hosts = [...ends, relay];
  const keys = await Promise.all(hosts.map((host) => makeLink(host, "userspace")));
  const sh = (host: LabHost, script: string) => host.run(["sh", "-ec", script]);
  for (const [at, host] of hosts.entries())
    await sh(host, `ip address add 10.99.0.${at + 1}/24 dev ${link}; ip link set ${link} mtu 1420 up`);
  for (const [at, host] of ends.entries()) {
    await sh(relay, `wg set ${link} peer ${keys[at]} allowed-ips 10.99.0.${at + 1}/32`);
    await sh(
      host,
      `wg set ${link} peer ${keys[2]} allowed-ips 10.99.0.0/24 endpoint ${relay.resolved.publicAddress}:${port} persistent-keepalive 10
      wg set ${link} peer ${keys[1 - at]} allowed-ips 10.244.0.0/16 endpoint 10.99.0.${2 - at}:${port}
      ip route add 10.244.0.0/16 dev ${link} mtu 1360 table ${table}
      nft 'table ip raw_clamp { chain c { type filter hook forward priority -150; oifname "${link}" tcp flags syn tcp option maxseg size set rt mtu; }; }'`,
    );
  }
}

/** Per cent of a core, for each agent. */
async function idleCpu(network: Network): Promise<number> {
  const { nodes } = network.lab;
  const cpuSeconds = () => sum(nodes.map(({ kg }) => preciseCpuOf(kg?.pid ?? Number.NaN)));
  await network.assertReachable();
  await sleep(20_000);
  const before = cpuSeconds();
  await sleep(60_000);
  return (100 * (cpuSeconds() - before)) / 60 / nodes.length;
}
