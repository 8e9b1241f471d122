/** The gateway's WireGuard port is a socket on the loopback link, so the refusals are the kernel's. */
import assert from "node:assert/strict";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parseAddress } from "../../ip/index.ts";
import { NOW } from "../../mesh/fixtures.test-kit.ts";
import type { Topology } from "../../mesh/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { meshNode } from "./fixtures.test-kit.ts";
import { GatewayWatch } from "./gateway-watch.ts";

/** A follower of a1, in a location without a standby. */
async function follower(t: TestContext) {
  let device: Socket | undefined;
  let port = 0;
  const gateway = {
    answers: { echo: true, connect: true },
    async open() {
      device = createSocket("udp4").bind(port, "127.0.0.1");
      await once(device, "listening");
      port = device.address().port;
    },
    close() {
      device?.close();
      device = undefined;
    },
    checkIn: (lastSeen: number) => nodes.set("a1", meshNode("a1", { lastSeen })),
    pause() {
      const annotations = { "kilo.squat.ai/last-seen": "1", "kilomesh.io/agent": "0.2.0+pausetag 1" };
      nodes.set("a1", { metadata: { name: "a1", annotations }, kubeletTag: "tag" });
    },
  };
  await gateway.open();
  const leader = { name: "a1", internalIPs: [{ address: parseAddress("127.0.0.1") }], endpoints: [{ port }] };
  const ownNode = { name: "a2", internalIPs: [] };
  const topology = { ownNode, own: { leader, gateways: [], members: [leader] } } as unknown as Topology;
  const nodes = new Map([["a1", meshNode("a1", { lastSeen: NOW })]]);
  const clock = createFakeClock(NOW * 1000);
  const changes: string[] = [];
  const api: { silentSince?: number | undefined } = {};
  const watch: GatewayWatch = new GatewayWatch({
    topology: () => topology,
    privateLink: () => "lo",
    nodes: {
      items: () => nodes,
      get lastContactAt() {
        return api.silentSince ?? clock.now();
      },
    },
    prober: {
      echo: async () => (gateway.answers.echo ? { kind: "reply", rttMs: 1 } : { kind: "lost" }),
      connect: async () => gateway.answers.connect,
    },
    closedPort: 1108,
    clock,
    onChange: () => changes.push(watch.lost.join()),
  });
  t.after(watch.start());
  t.after(gateway.close);
  const run = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      await clock.advance(1_000);
      // The first turn of the event loop sends the probe, and the second reads the refusal.
      for (let turn = 0; turn < 2; turn++) await sleep(1);
    }
  };
  return { gateway, watch, changes, run, api };
}

describe("a gateway's WireGuard port", () => {
  it("takes the gateway out of use within a second of closing, until it is open again", async (t) => {
    const { gateway, changes, run } = await follower(t);
    gateway.answers.echo = false;
    await run(70);
    assert.deepEqual(changes, [], "a gateway that does not check in stays in use");
    gateway.close();
    await run(1);
    assert.deepEqual(changes, ["a1"]);
    await run(10);
    await gateway.open();
    await run(5);
    assert.deepEqual(changes, ["a1", ""]);
  });

  it("counts although the gateway's last check-in lies in the future", async (t) => {
    const { gateway, watch, run } = await follower(t);
    gateway.checkIn(NOW + 600);
    await run(5);
    gateway.close();
    await run(3);
    assert.deepEqual(watch.lost, ["a1"]);
  });

  it("does not count as open while the host is off", async (t) => {
    const { gateway, watch, run } = await follower(t);
    await run(5);
    gateway.close();
    await run(1);
    gateway.answers = { echo: false, connect: false };
    await gateway.open();
    await run(10);
    assert.deepEqual(watch.lost, ["a1"]);
  });

  it("proves nothing if a firewall has always refused it", async (t) => {
    const { gateway, changes, run } = await follower(t);
    gateway.close();
    await run(10);
    assert.deepEqual(changes, []);
  });

  it("proves nothing once the API server has shown for two minutes that the gateway's pause holds", async (t) => {
    const { gateway, watch, run, api } = await follower(t);
    gateway.pause();
    await run(5);
    api.silentSince = (NOW + 5) * 1_000;
    gateway.close();
    await run(150);
    api.silentSince = undefined;
    await run(115);
    assert.deepEqual(watch.lost, ["a1"]);
    await run(10);
    assert.deepEqual(watch.lost, []);
  });

  it("proves nothing once the gateway's agent has been heard since the first refusal", async (t) => {
    for (const sign of ["check-in", "message"]) {
      const { gateway, watch, changes, run } = await follower(t);
      await run(5);
      gateway.close();
      await run(2);
      gateway.checkIn(NOW + 4);
      await run(2);
      assert.deepEqual(changes, ["a1"], "that check-in was written before the reboot");
      if (sign === "message") watch.heardFrom("a1");
      else gateway.checkIn(NOW + 9);
      await run(10);
      assert.deepEqual(changes, ["a1", ""], sign);
    }
  });
});
