import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { makeAddress } from "../ip/index.ts";
import { type PeerStatus, type PublicKey, socketEndpoint } from "../wireguard/index.ts";
import { recordReading, type TunnelRecords } from "./tunnel-records.ts";

/** Unix seconds. */
const START = 1_000_000;

/** The sizes of WireGuard's messages. The data is a default ping. */
const [KEEPALIVE, DATA, INITIATION, RESPONSE] = [32, 128, 148, 92];

const endpointAt = (port: number) => socketEndpoint(makeAddress(4, 1n), port);

/** Returns a function that reads a device with one peer. Its counters hold the changes so far. */
function tunnel(first: Partial<PeerStatus> = {}) {
  const publicKey = "key" as PublicKey;
  const counters = { latestHandshake: 0, sentBytes: 0, receivedBytes: 0 };
  let peer: PeerStatus = { publicKey, allowedIPs: [], persistentKeepalive: 0, ...counters, ...first };
  let records: TunnelRecords = recordReading(new Map(), [peer], 0, START);
  return (second: number, sent = 0, received = 0, fields: Partial<PeerStatus> = {}) => {
    const { sentBytes, receivedBytes } = peer;
    peer = { ...peer, sentBytes: sentBytes + sent, receivedBytes: receivedBytes + received, ...fields };
    records = recordReading(records, [peer], second * 1_000, START + second);
    return records.get(publicKey) ?? assert.fail("no record");
  };
}

describe("a tunnel's record", () => {
  it("follows an outage and the recovery", () => {
    const read = tunnel();
    const states = [
      read(1).state,
      read(2, INITIATION, RESPONSE, { latestHandshake: START + 2 }).state,
      read(30, 2 * KEEPALIVE).state,
      read(175, DATA).state,
      read(190, INITIATION).state,
      read(195, RESPONSE, INITIATION).state,
      read(205, INITIATION).state,
      read(215, INITIATION).state,
      read(394).state,
      read(395).state,
      read(400, INITIATION, RESPONSE, { latestHandshake: START + 400 }).state,
    ];
    assert.equal(
      states.join(" "),
      "idle answered answered unanswered unanswered one-way one-way unanswered unanswered idle answered",
    );
  });

  it("expects no answer to persistent keepalives, however rarely it is read", () => {
    const read = tunnel({ latestHandshake: START, persistentKeepalive: 5 });
    assert.equal(read(1, KEEPALIVE).state, "answered");
    assert.equal(read(101, 20 * KEEPALIVE).state, "answered");
  });

  it("is idle after a session whose last packets are read once it has expired", () => {
    assert.equal(tunnel({ latestHandshake: START - 170 })(30, KEEPALIVE).state, "idle");
    assert.equal(tunnel({ latestHandshake: START - 170 })(30, KEEPALIVE, DATA).state, "idle");
  });

  it("takes a handshake an hour in the future as expired, as after the clock was set back", () => {
    assert.equal(tunnel({ latestHandshake: START + 3_600 })(1).session, "expired");
    assert.equal(tunnel({ latestHandshake: START + 5 })(1).session, "current");
  });

  it("does not take a configured endpoint for one that has answered", () => {
    const read = tunnel({ endpoint: endpointAt(1) });
    assert.equal(read(1).heardFrom, undefined);
    assert.equal(read(2, 0, INITIATION, { endpoint: endpointAt(2) }).heardFrom?.port, 2);
    assert.equal(read(3, 0, 0, { endpoint: endpointAt(3) }).heardFrom?.port, 2);
  });

  it("counts on when the peer is recreated, and does not take the reset for a packet", () => {
    const read = tunnel({ latestHandshake: START, sentBytes: 1_000, receivedBytes: 1_000 });
    const reset = { latestHandshake: 0, sentBytes: INITIATION, receivedBytes: 0 };
    const { state, totalSentBytes, heardAt } = read(5, 0, 0, reset);
    assert.deepEqual([state, totalSentBytes, heardAt], ["unanswered", 1_148, 0]);
  });
});
