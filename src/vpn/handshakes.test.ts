import assert from "node:assert/strict";
import { describe, it } from "node:test";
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
