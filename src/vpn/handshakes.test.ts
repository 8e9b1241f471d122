import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseAddress } from "../ip/index.ts";
import { K1, NOW } from "../mesh/fixtures.test-kit.ts";
import { HandshakeTracker } from "./handshakes.ts";

function tracker(persistentKeepalive: number, endpoint?: string) {
  const handshakes = new HandshakeTracker();
  return (seconds: number, latestHandshake = 0) => {
    const peer = {
      publicKey: K1,
      allowedIPs: [],
      persistentKeepalive,
      latestHandshake,
      receivedBytes: 0,
      sentBytes: 0,
    };
    const leaders = [{ name: "a1", publicKey: K1, endpoint }];
    return handshakes.check(leaders, { listenPort: 1, peers: [peer] }, NOW + seconds, seconds * 1_000);
  };
}

describe("HandshakeTracker", () => {
  it("retries a few times, warns once, and reports a late handshake once", () => {
    const check = tracker(10, "192.0.2.1:51820");
    const found = Array.from({ length: 20 }, (_, seconds) => check(seconds));
    assert.deepEqual(
      found.flatMap(({ retry }, seconds) => retry.map(() => seconds)),
      [1, 2, 3, 4],
    );
    const [warning = "", ...more] = found.flatMap(({ warnings }) => warnings);
    assert.match(warning, /^no handshake with a1 \(192.0.2.1:51820\): still trying/);
    assert.deepEqual([more, found.at(-1)?.isWaiting], [[], false]);
    assert.equal(check(20, NOW + 20).success, "the tunnel is up: handshake with a1");
    assert.equal(check(21, NOW + 20).success, undefined);
  });

  it("gives up a learned endpoint only after data to it has gone unanswered for 12 s", () => {
    const strandedAt = (port: number, sentPerPoll: number, receivedPerPoll: number) => {
      const handshakes = new HandshakeTracker();
      const leaders = [{ name: "a1", publicKey: K1, endpoint: "192.0.2.1:51820" }];
      return [0, 5, 10, 15, 20, 25].find((seconds, polls) => {
        const peer = {
          publicKey: K1,
          allowedIPs: [],
          endpoint: { kind: "address", address: parseAddress("192.0.2.1") ?? assert.fail(), port } as const,
          persistentKeepalive: 10,
          latestHandshake: NOW,
          receivedBytes: polls * receivedPerPoll,
          sentBytes: polls * sentPerPoll,
        };
        const device = { listenPort: 1, peers: [peer] };
        return handshakes.check(leaders, device, NOW + seconds, seconds * 1_000).stranded.includes(K1);
      });
    };
    assert.equal(strandedAt(4000, 1_000, 0), 20);
    assert.equal(strandedAt(4000, 1_000, 32), undefined, "it answers");
    assert.equal(strandedAt(4000, 32, 0), undefined, "keepalives get no answer");
    assert.equal(strandedAt(51820, 1_000, 0), undefined, "it is the planned one");
  });

  it("explains a leader without an endpoint", () => {
    const check = tracker(10);
    check(0);
    assert.match(check(15).warnings.join(), /no endpoint is known/);
  });

  it("warns of an expired session only if there is a keepalive", () => {
    const warnings = [10, 0].map((keepalive) => {
      const check = tracker(keepalive, "192.0.2.1:51820");
      return [0, 200, 215].flatMap((seconds) => check(seconds, NOW).warnings).length;
    });
    assert.deepEqual(warnings, [1, 0]);
  });
});
