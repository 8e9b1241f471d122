import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { PeerStatus, PublicKey } from "../../wireguard/index.ts";
import {
  endpointsChanged,
  learnedEndpoints,
  peersAwaitingHandshake,
  snapshotEndpoints,
  UnresponsivePeers,
} from "./handshakes.ts";
import { endpointAt, key, peer } from "./peers.test-kit.ts";

const NOW = 1_000_000;

describe("handshakes", () => {
  it("learns no endpoint without a recent handshake", () => {
    const device = { listenPort: 51820, peers: [peer(1, NOW - 5), peer(2, 0), peer(3, NOW - 181)] };
    assert.deepEqual(
      learnedEndpoints(device, NOW).map((learned) => learned.publicKey),
      [key(1)],
    );
    assert.deepEqual(learnedEndpoints(undefined, NOW), []);
  });

  it("treats a handshake an hour in the future as expired, as after the clock was set back", () => {
    const device = { listenPort: 51820, peers: [peer(1, NOW + 3600), peer(2, NOW + 5)] };
    assert.deepEqual(
      learnedEndpoints(device, NOW).map((learned) => learned.publicKey),
      [key(2)],
    );
  });

  it("awaits peers with a keepalive, and peers with an endpoint that never responded", () => {
    const planned = {
      listenPort: 51820,
      peers: [
        { ...peer(1, 0), persistentKeepalive: 10 },
        peer(2, 0),
        peer(3, 0),
        { ...peer(4, 0), endpoint: undefined },
        peer(5, 0),
      ],
    };
    const seen = {
      listenPort: 51820,
      peers: [peer(1, NOW - 200), peer(2, NOW - 500), peer(3, 0), peer(4, 0)],
    };
    assert.deepEqual(peersAwaitingHandshake(planned, seen, NOW), [key(1), key(3), key(5)]);
  });

  it("reports an endpoint that was learned, moved or lost, but not a new handshake alone", () => {
    const planned = device(peer(1, 0), peer(2, 0));
    const poll = (...peers: PeerStatus[]) => snapshotEndpoints(planned, device(...peers), NOW);
    const before = poll(peer(1, NOW - 100), peer(2, NOW));
    assert.equal(endpointsChanged(before, poll(peer(2, NOW), peer(1, NOW))), false);
    assert.equal(
      endpointsChanged(before, poll(peer(1, NOW), { ...peer(2, NOW), endpoint: endpointAt(9) })),
      true,
    );
    assert.equal(endpointsChanged(before, poll(peer(1, NOW), peer(2, NOW - 181))), true);
    assert.equal(endpointsChanged(new Map(), before), true);
    assert.equal(endpointsChanged(poll(peer(1, 0), peer(2, 0)), before), true);
  });

  it("ignores an endpoint change that the plan itself made", () => {
    const moved = { ...peer(1, NOW), endpoint: endpointAt(9) };
    const before = snapshotEndpoints(device(peer(1, 0)), device(peer(1, NOW)), NOW);
    assert.equal(endpointsChanged(before, snapshotEndpoints(device(moved), device(moved), NOW)), false);
    assert.equal(
      endpointsChanged(before, snapshotEndpoints(device(peer(1, 0)), device(moved), NOW)),
      true,
      "it roamed",
    );
    const silent = snapshotEndpoints(device(peer(1, 0)), device(peer(1, 0)), NOW);
    assert.equal(
      endpointsChanged(silent, snapshotEndpoints(device(moved), device(moved), NOW)),
      true,
      "it answered",
    );
  });

  it("ignores a peer that is no longer planned", () => {
    const before = snapshotEndpoints(device(peer(1, 0)), device(peer(1, NOW)), NOW);
    assert.equal(endpointsChanged(before, snapshotEndpoints(device(), device(peer(1, NOW)), NOW)), false);
  });
});

function device(...peers: PeerStatus[]) {
  return { listenPort: 51820, peers };
}

describe("UnresponsivePeers", () => {
  let unresponsive: UnresponsivePeers;

  beforeEach(() => {
    unresponsive = new UnresponsivePeers();
  });

  /** Polls a device with one peer, the given number of seconds after NOW. */
  function poll(after: number, fields: Partial<PeerStatus>, roaming = new Set<PublicKey>()): number {
    const device = { listenPort: 51820, peers: [{ ...peer(1, NOW - 200), ...fields }] };
    return unresponsive.find(device, device, roaming, NOW + after).size;
  }

  it("counts a node whose UDP port was blocked, even without a keepalive", () => {
    assert.equal(poll(0, { sentBytes: 1_000 }), 0, "nothing has been sent to it yet");
    assert.equal(poll(30, { sentBytes: 1_148 }), 1);
    assert.equal(poll(60, { sentBytes: 1_148 }), 1);
    assert.equal(poll(90, { sentBytes: 1_296, latestHandshake: NOW + 80 }), 0, "it answers again");
  });

  it("does not count an idle node", () => {
    poll(0, { sentBytes: 1_000 });
    poll(30, { sentBytes: 1_148 });
    assert.equal(poll(240, { sentBytes: 1_148 }), 0);
  });

  it("does not count a sleeping laptop, even with a keepalive", () => {
    const laptop = { persistentKeepalive: 25 };
    for (let bytes = 0; bytes < 5; bytes++)
      assert.equal(poll(30 * bytes, { ...laptop, sentBytes: 148 * bytes }, new Set([key(1)])), 0);
  });

  it("counts a node that never responded only if it has an endpoint", () => {
    assert.equal(poll(0, { latestHandshake: 0 }), 1);
    assert.equal(poll(0, { latestHandshake: 0, endpoint: undefined }), 0);
  });
});
