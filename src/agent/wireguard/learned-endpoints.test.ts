import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { recordReading, type TunnelRecords } from "../../health/index.ts";
import type { LearnedEndpoint } from "../../mesh/index.ts";
import type { PeerStatus } from "../../wireguard/index.ts";
import { LearnedEndpoints } from "./learned-endpoints.ts";
import { endpointAt, key, peer } from "./peers.test-kit.ts";

function setUp() {
  const learned = new LearnedEndpoints();
  let records: TunnelRecords = new Map();
  const observe = (peers: readonly PeerStatus[], now: number) => {
    records = recordReading(records, peers, now * 1_000, now);
    learned.observe(records, now);
  };
  return { learned, observe };
}

describe("LearnedEndpoints", () => {
  it("keeps an endpoint after the device is recreated", () => {
    const { learned, observe } = setUp();
    observe([peer(1, 100), peer(2, 0)], 100);
    observe([peer(1, 0), peer(2, 0)], 101);
    observe([], 102);
    assert.deepEqual(
      learned.list().map(({ publicKey, latestHandshake }) => [publicKey, latestHandshake]),
      [[key(1), 100]],
    );
  });

  it("replaces an endpoint that moved", () => {
    const { learned, observe } = setUp();
    observe([peer(1, 100)], 100);
    observe([{ ...peer(1, 120), endpoint: endpointAt(9) }], 120);
    assert.deepEqual(learned.list(), [
      { publicKey: key(1), endpoint: endpointAt(9), latestHandshake: 120, lastReceivedAt: 120 },
    ] satisfies LearnedEndpoint[]);
  });

  it("records contact when the received bytes change, including after a counter reset", () => {
    const { learned, observe } = setUp();
    const lastReceivedAt = () => learned.list()[0]?.lastReceivedAt;
    const seen = (receivedBytes: number, now: number) => observe([{ ...peer(1, 100), receivedBytes }], now);
    seen(148, 100);
    assert.equal(lastReceivedAt(), 100);
    seen(148, 130);
    assert.equal(lastReceivedAt(), 100);
    seen(180, 140);
    assert.equal(lastReceivedAt(), 140);
    seen(92, 150);
    assert.equal(lastReceivedAt(), 150);
  });

  it("keeps a removed peer, with an expired handshake, for the length of a session", () => {
    const { learned, observe } = setUp();
    observe([peer(1, 100), peer(2, 100)], 100);
    const without = { listenPort: 1, peers: [peer(2, 0)] };
    const handshakes = () =>
      learned.list().map(({ publicKey, latestHandshake }) => [publicKey, latestHandshake]);
    learned.retain(without, 200);
    learned.retain(without, 379);
    assert.deepEqual(handshakes(), [
      [key(1), 20],
      [key(2), 100],
    ]);
    learned.retain(without, 380);
    assert.deepEqual(handshakes(), [[key(2), 100]]);
  });

  it("keeps a peer that returns", () => {
    const { learned, observe } = setUp();
    observe([peer(1, 100)], 100);
    learned.retain({ listenPort: 1, peers: [] }, 110);
    learned.retain({ listenPort: 1, peers: [peer(1, 0)] }, 120);
    learned.retain({ listenPort: 1, peers: [] }, 1_000);
    assert.equal(learned.list().length, 1);
  });
});
