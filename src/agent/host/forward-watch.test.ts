import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { makeAddress } from "../../ip/index.ts";
import { createMemoryHost, type MemoryHost } from "../../linux/testing/index.ts";
import { createFakeClock, type FakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import { createAgentMetrics } from "../status/metrics.ts";
import { ForwardWatch } from "./forward-watch.ts";

const DOCKER = "table ip filter chain FORWARD (policy drop)";
const FOREIGN_DROPS =
  "a foreign firewall drops forwarded packets; pods and locations cannot reach each other until it accepts them";

describe("ForwardWatch", () => {
  let host: MemoryHost;
  let clock: FakeClock;
  let watch: ForwardWatch;
  let lines: { level: string; msg: string }[];
  let checks: number;
  const metrics = createAgentMetrics();

  beforeEach(() => {
    host = createMemoryHost();
    clock = createFakeClock();
    lines = [];
    checks = 0;
    const check = host.foreignForwardDrops.bind(host);
    host.foreignForwardDrops = () => {
      checks++;
      return check();
    };
    const log = createLogger({ level: "info", write: (line) => lines.push(JSON.parse(line)) });
    watch = new ForwardWatch({ host, log, metrics, clock });
  });

  afterEach(() => watch.stop());

  it("logs a foreign FORWARD drop once, and again when it is gone", async () => {
    host.forwarding.drops = [DOCKER];
    watch.update();
    await clock.advance(0);
    assert.match(lines[0]?.msg ?? "", /a foreign firewall drops forwarded packets/);
    assert.match(metrics.registry.render(), /^kilomesh_foreign_forward_drops 1$/m);
    host.forwarding.drops = [DOCKER];
    await clock.advance(0);
    assert.equal(lines.length, 1);
    host.forwarding.drops = [];
    await clock.advance(0);
    assert.equal(lines.length, 2);
    assert.match(lines[1]?.msg ?? "", /^no longer: a foreign firewall/);
  });

  it("logs that IP forwarding is disabled, and when it is enabled again", async () => {
    host.forwarding.isOn = false;
    watch.update();
    await clock.advance(0);
    assert.deepEqual(
      lines.map(({ level, msg }) => [level, msg]),
      [["warn", "the host does not forward packets: set net.ipv4.ip_forward=1"]],
    );
    host.forwarding.isOn = true;
    await clock.advance(0);
    assert.match(lines[1]?.msg ?? "", /^no longer: the host does not forward/);
  });

  it("checks only at the start and after an event", async () => {
    watch.update();
    watch.update();
    await clock.advance(0);
    await clock.advance(3_600_000);
    assert.equal(checks, 1);
    host.forwarding.drops = [DOCKER];
    await clock.advance(0);
    assert.equal(checks, 2);
    await watch.stop();
    host.forwarding.drops = [];
    await clock.advance(0);
    assert.equal(checks, 2);
  });

  it("checks every minute while a firewall drops, because the fix may produce no event", async () => {
    let drops = [DOCKER];
    host.foreignForwardDrops = async () => drops;
    watch.update();
    await clock.advance(0);
    drops = [];
    await clock.advance(60_000);
    assert.match(metrics.registry.render(), /^kilomesh_foreign_forward_drops 0$/m);
  });

  it("checks again when the forwarding links change, but not when only the addresses do", async () => {
    const [own, other] = [makeAddress(4, 1n), makeAddress(4, 2n)];
    watch.update([{ from: own, to: other, output: "mesh" }]);
    watch.update([{ from: own, to: own, output: "mesh" }]);
    await clock.advance(0);
    assert.equal(checks, 1);
    watch.update([{ from: own, to: other, output: "private" }]);
    await clock.advance(0);
    assert.equal(checks, 2);
  });

  it("checks again if something changes during a check", async () => {
    const forwardsPackets = host.forwardsPackets.bind(host);
    host.forwardsPackets = () => {
      host.forwardsPackets = forwardsPackets;
      const result = forwardsPackets();
      host.forwarding.drops = [DOCKER];
      host.forwarding.isOn = false;
      return result;
    };
    watch.update();
    await clock.advance(0);
    assert.deepEqual([checks, lines.length], [2, 2]);
  });

  it("reports disabled IP forwarding even if nft fails, and retries nft on the next event", async () => {
    host.foreignForwardDrops = () => Promise.reject(new Error("nft is broken"));
    host.forwarding.isOn = false;
    watch.update();
    await clock.advance(0);
    const expected = [
      ["warn", "the host does not forward packets: set net.ipv4.ip_forward=1"],
      ["warn", "cannot check whether a foreign firewall drops forwarded packets"],
    ];
    assert.deepEqual(logged(), expected);
    host.forwarding.isOn = false;
    await clock.advance(0);
    assert.deepEqual(logged(), expected);
    host.foreignForwardDrops = async () => [DOCKER];
    host.forwarding.isOn = true;
    await clock.advance(0);
    assert.deepEqual(logged().slice(2).sort(), [
      ["info", "no longer: cannot check whether a foreign firewall drops forwarded packets"],
      ["info", "no longer: the host does not forward packets: set net.ipv4.ip_forward=1"],
      ["warn", FOREIGN_DROPS],
    ]);
  });

  it("reports a foreign drop even if the sysctl cannot be read", async () => {
    host.forwarding.drops = [DOCKER];
    host.forwardsPackets = () => Promise.reject(new Error("no /proc"));
    watch.update();
    await clock.advance(0);
    assert.match(lines[0]?.msg ?? "", /^a foreign firewall drops/);
    assert.deepEqual(logged().slice(1), [["warn", "cannot check whether the host forwards packets"]]);
  });

  it("does not clear a known drop when a check fails", async () => {
    host.forwarding.drops = [DOCKER];
    watch.update();
    await clock.advance(0);
    host.foreignForwardDrops = () => Promise.reject(new Error("nft is broken"));
    host.forwarding.drops = [DOCKER];
    await clock.advance(0);
    assert.deepEqual(
      logged().map(([level]) => level),
      ["warn", "warn"],
    );
    assert.match(metrics.registry.render(), /^kilomesh_foreign_forward_drops 1$/m);
  });

  function logged(): string[][] {
    return lines.map(({ level, msg }) => [level, msg]);
  }
});
