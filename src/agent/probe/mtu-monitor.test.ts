import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { EchoRequest } from "../../linux/index.ts";
import {
  address,
  key,
  laptopPeer,
  NOW,
  node,
  planInput,
  prefix,
  twoLocations,
} from "../../mesh/fixtures.test-kit.ts";
import { planHost, type Route } from "../../mesh/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import type { AgentOptions } from "../options.ts";
import type { ObservedHost } from "../reconciler.ts";
import { summarizePlan } from "../status/plan-summary.ts";
import { monitorOf } from "../wireguard/peers.test-kit.ts";
import { MtuMonitor } from "./mtu-monitor.ts";

const B_PODS = "10.244.2.0/24";
const LAPTOP = "10.5.0.1/32";

/** The agent of a1, with tunnels to b1 and to a roaming laptop that share one path. */
function setUp(options: Partial<AgentOptions> = {}, routes: readonly Route[] = []) {
  const clock = createFakeClock(NOW * 1_000);
  const observed = { facts: { links: [] }, discovered: {} } as unknown as ObservedHost;
  const planOf = (nodes: ReturnType<typeof twoLocations>) =>
    planHost(planInput("a1", { nodes, peers: [laptopPeer({ allowedIPs: [LAPTOP] })] }));
  const world = {
    plan: planOf(twoLocations()),
    planOf,
    pathMtu: 1500,
    sendsErrors: false,
    answersPings: true,
    learned: undefined as number | undefined,
    bytesPerRound: 0,
    probes: [] as EchoRequest[],
    changes: 0,
  };
  const echo = async (request: EchoRequest) => {
    world.probes.push(request);
    const outer = Math.min(1420, Math.ceil(request.size / 16) * 16) + 60;
    // The kernel fragments what exceeds the path MTU that it has learned.
    const passes = Math.min(outer, world.learned ?? outer) <= world.pathMtu;
    if (!passes && world.sendsErrors) world.learned = world.pathMtu;
    return passes && world.answersPings
      ? ({ kind: "reply", rttMs: 1 } as const)
      : ({ kind: "lost" } as const);
  };
  let sentBytes = 0;
  const tunnels = monitorOf(async () => {
    const status = { latestHandshake: clock.now() / 1_000, sentBytes, receivedBytes: 0 };
    const endpoint = { kind: "address", address: address("192.0.2.7"), port: 1 } as const;
    const peers = world.plan.state.mesh?.device.peers ?? [];
    return { listenPort: 1, peers: peers.map((peer) => ({ ...peer, ...status, endpoint })) };
  }, clock);
  const monitor = new MtuMonitor(
    { mtu: "auto", probePaths: true, ...options },
    {
      plan: () => summarizePlan(world.plan, observed),
      prober: { echo, whyUnavailable: () => undefined, gatewayTo: () => undefined },
      tunnels,
      host: { pathMtus: () => [{ link: "eth0", mtu: 1500 }], learnedMtu: () => world.learned },
      onChange: () => {
        world.changes += 1;
      },
      log: createLogger({ level: "none" }),
      clock,
    },
  );
  monitor.limits(routes);
  const run = async (seconds: number) => {
    for (let passed = 0; passed < seconds; passed += 5) {
      await clock.advance(5_000);
      sentBytes += world.bytesPerRound;
      monitor.handlePeers((await tunnels.read())?.peers ?? []);
      await setImmediate();
    }
  };
  return { world, run, limit: (text = B_PODS) => monitor.limits([]).get(text) };
}

describe("path MTU discovery", () => {
  it("probes an idle tunnel to another location every 40 s, and an idle laptop never", async () => {
    const { world, run } = setUp();
    await run(120);
    assert.deepEqual(
      world.probes.map(({ target, size, through }) => `${target.text} ${size} ${through}`),
      Array(3).fill("10.4.0.2 1420 mesh"),
    );
    assert.equal(world.changes, 0);
  });

  for (const mtu of ["auto", 1420] as const) {
    it(`follows a silent path down and up in one round while there is traffic, with --mtu=${mtu}`, async () => {
      const { world, run, limit } = setUp({ mtu });
      world.bytesPerRound = 1_000_000;
      await run(10);
      for (const [pathMtu, expected] of [
        [1460, 1392],
        [1280, 1216],
        [1400, 1328],
        [1500, undefined],
      ] as const) {
        world.pathMtu = pathMtu;
        await run(5);
        assert.deepEqual([limit(), limit(LAPTOP)], [expected, expected]);
      }
    });
  }

  for (const answersPings of [true, false]) {
    it(`follows the kernel without flapping when its entry expires, ${answersPings ? "with" : "without"} answers to pings`, async () => {
      const { world, run, limit } = setUp();
      Object.assign(world, { pathMtu: 1460, sendsErrors: true, answersPings });
      await run(5);
      assert.deepEqual([limit(), world.changes], [1392, 1]);
      world.learned = undefined;
      await run(120);
      assert.deepEqual([limit(), world.changes], [1392, 1]);
      Object.assign(world, { pathMtu: 1500, learned: undefined });
      await run(45);
      assert.equal(limit(), undefined);
    });
  }

  it("follows the kernel but sends nothing with --probe-paths=false", async () => {
    const { world, run, limit } = setUp({ probePaths: false });
    world.learned = 1400;
    await run(5);
    assert.deepEqual([limit(), world.probes], [1328, []]);
  });

  it("keeps a measured limit through an outage, and when another gateway takes over", async () => {
    const { world, run, limit } = setUp();
    world.pathMtu = 1400;
    await run(5);
    world.answersPings = false;
    await run(120);
    assert.equal(limit(), 1328);
    const b0 = node({
      name: "b0",
      location: "B",
      key: key(77),
      endpoint: "203.0.113.9:51820",
      annotations: { leader: "true" },
      podCIDR: "10.244.9.0/24",
      internalIP: "10.0.2.9/24",
    });
    world.plan = world.planOf([...twoLocations(), b0]);
    assert.ok(world.plan.state.mesh?.device.peers.some(({ publicKey }) => publicKey === key(77)));
    await run(5);
    assert.equal(limit(), 1328);
  });

  it("keeps and follows the limit of a stale node's tunnel, by probing its tunnel address", async () => {
    const { world, run, limit } = setUp();
    world.pathMtu = 1400;
    await run(5);
    const b1 = { lastSeen: NOW - 3600, annotations: { "wireguard-ip": "10.4.0.7/16" } };
    world.plan = world.planOf(twoLocations({ b1 }));
    await run(5);
    assert.equal(limit(), 1328);
    Object.assign(world, { pathMtu: 1460, bytesPerRound: 1_000_000, probes: [] });
    await run(5);
    assert.equal(limit(), 1392);
    const probed = new Set(world.probes.map(({ target, through }) => `${target.text} ${through}`));
    assert.deepEqual([...probed].sort(), ["10.4.0.7 mesh", "10.5.0.1 mesh"]);
  });

  it("resumes from the routes after a restart", async () => {
    const route = {
      kind: "unicast",
      destination: prefix(B_PODS),
      link: "mesh",
      table: 254,
      metric: 0,
    } as const;
    const { world, run, limit } = setUp({}, [{ ...route, mtu: 1328 }]);
    world.pathMtu = 1400;
    assert.equal(limit(), 1328);
    await run(5);
    assert.deepEqual([limit(), world.probes.length], [1328, 2]);
  });

  it("forgets the limit of a Peer that is gone", async () => {
    const { world, run, limit } = setUp();
    Object.assign(world, { pathMtu: 1400, bytesPerRound: 1_000_000 });
    await run(10);
    assert.equal(limit(LAPTOP), 1328);
    world.plan = planHost(planInput("a1"));
    await run(5);
    assert.deepEqual([limit(), limit(LAPTOP)], [1328, undefined]);
  });
});
