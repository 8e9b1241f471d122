import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { recordReading, type TunnelRecords } from "../../health/index.ts";
import { laptopPeer, planInput } from "../../mesh/fixtures.test-kit.ts";
import { planHost } from "../../mesh/index.ts";
import type { PeerStatus } from "../../wireguard/index.ts";
import { endpointAt, key, peer } from "./peers.test-kit.ts";
import { PlannedTunnels } from "./planned-tunnels.ts";

const NOW = 1_000_000;

const LAPTOP = key(9);
const { topology } = planHost(planInput("a1", { peers: [laptopPeer({ publicKey: LAPTOP })] }));

function setUp(...planned: PeerStatus[]) {
  const tunnels = new PlannedTunnels();
  let records: TunnelRecords = new Map();
  const plan = (...peers: PeerStatus[]) => tunnels.track(peers, new Set(), topology, 0);
  /** Polls the given number of seconds after NOW. */
  const poll = (peers: PeerStatus[], after = 0) => {
    records = recordReading(records, peers, after * 1_000, NOW + after);
    return tunnels.poll(records);
  };
  plan(...planned);
  return { tunnels, plan, poll, hasChanged: (...peers: PeerStatus[]) => poll(peers).hasEndpointChanged };
}

describe("handshake retries", () => {
  it("go to peers with a keepalive, and to peers with an endpoint that never responded", () => {
    const { poll } = setUp(
      { ...peer(1, 0), persistentKeepalive: 10 },
      peer(2, 0),
      peer(3, 0),
      { ...peer(4, 0), endpoint: undefined },
      peer(5, 0),
    );
    const { retry } = poll([peer(1, NOW - 200), peer(2, NOW - 500), peer(3, 0), peer(4, 0)]);
    assert.deepEqual(retry, [key(1), key(3), key(5)]);
  });

  it("go to eight peers in one poll, and to others in the next", () => {
    const silent = Array.from({ length: 100 }, (_, index) => peer(index + 10, 0));
    const { poll } = setUp(...silent);
    const polls = Array.from({ length: 5 }, () => poll(silent).retry);
    assert.deepEqual(
      polls.map(({ length }) => length),
      [8, 8, 8, 8, 0],
    );
    assert.equal(new Set(polls.slice(0, 2).flat()).size, 16);
  });

  it("end after four polls, until they are restarted", () => {
    const { tunnels, poll } = setUp(peer(1, 0));
    const retries = () => Array.from({ length: 6 }, () => poll([peer(1, 0)]).retry.length);
    assert.deepEqual(retries(), [1, 1, 1, 1, 0, 0]);
    tunnels.restartHandshakes();
    assert.deepEqual(retries(), [1, 1, 1, 1, 0, 0]);
  });
});

describe("a change of endpoint", () => {
  const moved = { ...peer(1, NOW), endpoint: endpointAt(9) };

  it("is one that was learned, moved or lost, but not a new handshake alone", () => {
    const { hasChanged } = setUp(peer(1, 0));
    assert.equal(hasChanged(peer(1, 0)), false, "it is only configured");
    assert.equal(hasChanged(peer(1, NOW - 100)), true);
    assert.equal(hasChanged(peer(1, NOW)), false);
    assert.equal(hasChanged(moved), true);
    assert.equal(hasChanged({ ...moved, latestHandshake: NOW - 181 }), true);
  });

  it("is not one that the plan itself made, unless the peer then answers for the first time", () => {
    for (const [handshake, expected] of [
      [NOW, false],
      [0, true],
    ] as const) {
      const { plan, hasChanged } = setUp(peer(1, 0));
      hasChanged(peer(1, handshake));
      plan(moved);
      assert.equal(hasChanged(moved), expected);
    }
  });

  it("is ignored for a peer that is no longer planned", () => {
    const { plan, hasChanged } = setUp(peer(1, 0));
    hasChanged(peer(1, NOW));
    plan();
    assert.equal(hasChanged(moved), false);
  });
});

describe("unresponsive peers", () => {
  /** Returns a function that polls a device with one peer, whose session has expired. */
  function counter(planned: Partial<PeerStatus> = {}) {
    const { tunnels, poll } = setUp({ ...peer(1, 0), ...planned });
    return (after: number, fields: Partial<PeerStatus>) => {
      poll([{ ...peer(1, NOW - 200), ...planned, ...fields }], after);
      return tunnels.unresponsive.size;
    };
  }

  it("include a node whose UDP port was blocked, even without a keepalive", () => {
    const count = counter();
    assert.equal(count(0, { sentBytes: 1_000 }), 0, "nothing has been sent to it yet");
    assert.equal(count(30, { sentBytes: 1_148 }), 1);
    assert.equal(count(60, { sentBytes: 1_148 }), 1);
    assert.equal(count(90, { sentBytes: 1_296, latestHandshake: NOW + 80 }), 0, "it answers again");
  });

  it("exclude an idle node", () => {
    const count = counter();
    count(0, { sentBytes: 1_000 });
    count(30, { sentBytes: 1_148 });
    assert.equal(count(240, { sentBytes: 1_148 }), 0);
  });

  it("exclude a sleeping laptop, even with a keepalive", () => {
    const count = counter({ publicKey: LAPTOP, persistentKeepalive: 25 });
    for (let bytes = 0; bytes < 5; bytes++) assert.equal(count(30 * bytes, { sentBytes: 148 * bytes }), 0);
  });

  it("include a node that never responded only if it has an endpoint", () => {
    assert.equal(counter()(0, { latestHandshake: 0 }), 1);
    assert.equal(counter({ endpoint: undefined })(0, { latestHandshake: 0 }), 0);
  });
});
