import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { createMemoryHost, type MemoryHost } from "../../linux/testing/index.ts";
import { planInput } from "../../mesh/fixtures.test-kit.ts";
import { planHost } from "../../mesh/index.ts";
import { createFakeClock, type FakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { sleep } from "../../runtime/index.ts";
import { createLogger } from "../../telemetry/index.ts";
import type { DeviceConfig, PublicKey } from "../../wireguard/index.ts";
import { type AgentMetrics, createAgentMetrics } from "../status/metrics.ts";
import { endpointAt, key, peer } from "./peers.test-kit.ts";
import { TunnelMonitor } from "./tunnel-monitor.ts";

/** Unix seconds. */
const NOW = 1_767_225_600;

/** All sessions are current, so only a pending announcement causes another poll. */
const CONNECTED = { listenPort: 51820, peers: [peer(1, NOW), peer(2, NOW)] };
const WITH_KEEPALIVES = {
  ...CONNECTED,
  peers: CONNECTED.peers.map((each) => ({ ...each, persistentKeepalive: 25 })),
};
const UNRESPONSIVE = { listenPort: 51820, peers: [peer(1, 0)] };

describe("TunnelMonitor", () => {
  let clock: FakeClock;
  let host: MemoryHost;
  let metrics: AgentMetrics;
  let announced: PublicKey[][];
  let announce: () => Promise<number>;
  let monitor: TunnelMonitor;

  beforeEach(() => {
    clock = createFakeClock(NOW * 1000);
    host = createMemoryHost();
    host.readDevice = async () => CONNECTED;
    metrics = createAgentMetrics();
    announced = [];
    announce = async () => 2;
    const device = {
      renew: async () => 0,
      move: async () => {},
      announce: (keys: Iterable<PublicKey>) => {
        announced.push([...keys]);
        return announce();
      },
    };
    monitor = new TunnelMonitor({ host, device, clock, metrics, log: createLogger({ level: "none" }) });
    monitor.start(() => {});
  });

  afterEach(() => monitor.stop());

  /** Applies a plan with this device. */
  function track(
    device: DeviceConfig | undefined,
    applied: { addressChanged?: boolean; moved?: PublicKey; listenPort?: number } = {},
  ) {
    const { addressChanged = false, moved, ...port } = applied;
    const plan = planHost(planInput("a2"));
    const mesh = device && plan.state.mesh && { ...plan.state.mesh, device };
    const peers = moved ? [{ kind: "update", publicKey: moved, endpoint: endpointAt(9) } as const] : [];
    const changes = {
      setRoutes: [],
      removeRoutes: [],
      addRules: [],
      removeRules: [],
      device: { peers, ...port },
    };
    monitor.track({ ...plan, state: { ...plan.state, mesh } }, { changes, addressChanged });
  }

  it("shares one reading between concurrent callers", async () => {
    const readDevice = mock.method(host, "readDevice");
    await Promise.all([monitor.read(), monitor.read()]);
    assert.equal(readDevice.mock.callCount(), 1);
  });

  it("does not take a resync's older counters for packets from a recreated peer", async () => {
    const device = (receivedBytes: number) => ({
      listenPort: 1,
      peers: [{ ...peer(1, NOW), receivedBytes }],
    });
    await clock.advance(100);
    host.readDevice = async () => device(200);
    await monitor.read();
    await clock.advance(100);
    monitor.observe(device(100), 50);
    assert.equal(monitor.records.get(key(1))?.heardAt, 100);
  });

  it("announces a new local address to every peer once", async () => {
    track(CONNECTED, { addressChanged: true });
    await clock.advance(5_000);
    assert.deepEqual(announced, [[key(1), key(2)]]);
  });

  it("announces a new port to every peer once", async () => {
    track(CONNECTED, { listenPort: 51999 });
    await clock.advance(5_000);
    assert.deepEqual(announced, [[key(1), key(2)]]);
  });

  it("pauses after a slow poll, even if another one was requested meanwhile", async () => {
    const startedAt: number[] = [];
    host.readDevice = async () => {
      startedAt.push(clock.elapsed());
      await sleep(clock, 3_000);
      return CONNECTED;
    };
    track(CONNECTED);
    await clock.advance(100);
    track(CONNECTED);
    await clock.advance(20_000);
    assert.deepEqual(startedAt, [0, 4_000]);
  });

  it("announces to a peer that moved once", async () => {
    track(WITH_KEEPALIVES, { moved: key(2) });
    await clock.advance(5_000);
    assert.deepEqual(announced, [[key(2)]]);
  });

  it("retries a failed announcement to a peer that moved", async () => {
    announce = () => Promise.reject(new Error("the device does not answer"));
    track(WITH_KEEPALIVES, { moved: key(2) });
    await clock.advance(100);
    announce = async () => 1;
    await clock.advance(5_000);
    assert.deepEqual(announced, [[key(2)], [key(2)]]);
  });

  it("announces again within a second if the address changes during an announcement", async () => {
    let finish = (_count: number) => {};
    announce = () =>
      new Promise((resolve) => {
        finish = resolve;
      });
    track(CONNECTED, { addressChanged: true });
    await clock.advance(100);
    track(CONNECTED, { addressChanged: true });
    announce = async () => 2;
    finish(2);
    await clock.advance(1_100);
    assert.equal(announced.length, 2);
    await clock.advance(5_000);
    assert.equal(announced.length, 2);
  });

  it("retries a failed announcement after a second, without a reconcile", async () => {
    announce = () => Promise.reject(new Error("the device does not answer"));
    track(CONNECTED, { addressChanged: true });
    await clock.advance(100);
    assert.equal(announced.length, 1);
    announce = async () => 2;
    await clock.advance(1_100);
    assert.equal(announced.length, 2);
    await clock.advance(5_000);
    assert.equal(announced.length, 2);
  });

  it("counts no unresponsive peer once the host has no device", async () => {
    host.readDevice = async () => UNRESPONSIVE;
    track(UNRESPONSIVE);
    await clock.advance(100);
    assert.match(metrics.registry.render(), /^kilomesh_silent_peers 1$/m);
    track(undefined);
    await clock.advance(100);
    assert.match(metrics.registry.render(), /^kilomesh_silent_peers 0$/m);
  });

  it("polls less often when a poll is expensive", async () => {
    // What a device with many thousands of peers costs.
    const cpuMicroseconds = 100_000;
    let polls = 0;
    host.readDevice = async () => {
      polls += 1;
      const before = process.cpuUsage();
      while (process.cpuUsage(before).user + process.cpuUsage(before).system < cpuMicroseconds);
      return UNRESPONSIVE;
    };
    track(UNRESPONSIVE);
    await clock.advance(1_900);
    assert.equal(polls, 1);
    for (let waited = 0; polls < 2 && waited < 600; waited++) await clock.advance(100);
    assert.equal(polls, 2);
  });
});
