import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { createMemoryHost, type MemoryHost } from "../../linux/testing/index.ts";
import { createFakeClock, type FakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { sleep } from "../../runtime/index.ts";
import { createLogger } from "../../telemetry/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import { type AgentMetrics, createAgentMetrics } from "../status/metrics.ts";
import { DeviceWatch } from "./device-watch.ts";
import { key, peer } from "./peers.test-kit.ts";

/** Unix seconds. */
const NOW = 1_767_225_600;

/** All sessions are current, so only a pending announcement causes another poll. */
const CONNECTED = { listenPort: 51820, peers: [peer(1, NOW), peer(2, NOW)] };
const UNRESPONSIVE = { listenPort: 51820, peers: [peer(1, 0)] };

describe("DeviceWatch", () => {
  let clock: FakeClock;
  let host: MemoryHost;
  let metrics: AgentMetrics;
  let announced: PublicKey[][];
  let announce: () => Promise<number>;
  let watch: DeviceWatch;

  beforeEach(() => {
    clock = createFakeClock(NOW * 1000);
    host = createMemoryHost();
    host.readDevice = async () => CONNECTED;
    metrics = createAgentMetrics();
    announced = [];
    announce = async () => 2;
    const device = {
      renew: async () => 0,
      announce: (keys: Iterable<PublicKey>) => {
        announced.push([...keys]);
        return announce();
      },
    };
    watch = new DeviceWatch({ host, device, clock, metrics, log: createLogger({ level: "none" }) }, () => {});
  });

  afterEach(() => watch.stop());

  it("announces a new local address to every peer once", async () => {
    watch.announceToAll();
    watch.update(CONNECTED);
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
    watch.update(CONNECTED);
    await clock.advance(100);
    watch.update(CONNECTED);
    await clock.advance(20_000);
    assert.deepEqual(startedAt, [0, 4_000]);
  });

  it("announces to a peer that moved once", async () => {
    watch.announceTo([key(2)]);
    watch.update(CONNECTED);
    await clock.advance(5_000);
    assert.deepEqual(announced, [[key(2)]]);
  });

  it("retries a failed announcement to a peer that moved", async () => {
    announce = () => Promise.reject(new Error("the device does not answer"));
    watch.announceTo([key(2)]);
    watch.update(CONNECTED);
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
    watch.announceToAll();
    watch.update(CONNECTED);
    await clock.advance(100);
    watch.announceToAll();
    announce = async () => 2;
    finish(2);
    await clock.advance(1_100);
    assert.equal(announced.length, 2);
    await clock.advance(5_000);
    assert.equal(announced.length, 2);
  });

  it("retries a failed announcement after a second, without a reconcile", async () => {
    announce = () => Promise.reject(new Error("the device does not answer"));
    watch.announceToAll();
    watch.update(CONNECTED);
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
    watch.update(UNRESPONSIVE);
    await clock.advance(100);
    assert.match(metrics.registry.render(), /^kilomesh_silent_peers 1$/m);
    watch.update(undefined);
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
    watch.update(UNRESPONSIVE);
    await clock.advance(1_900);
    assert.equal(polls, 1);
    for (let waited = 0; polls < 2 && waited < 600; waited++) await clock.advance(100);
    assert.equal(polls, 2);
  });
});
