import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { recordReading, type TunnelRecords } from "../../health/index.ts";
import type { EndpointCandidate } from "../../mesh/index.ts";
import { formatEndpoint, type PeerStatus, parseEndpoint, sameEndpoint } from "../../wireguard/index.ts";
import { EndpointRotation } from "./endpoint-rotation.ts";
import { key, peer } from "./peers.test-kit.ts";

/** Unix seconds. */
const START = 1_767_225_600;

function candidate(address: string, source: EndpointCandidate["source"]): EndpointCandidate {
  const endpoint = parseEndpoint(`${address}:51820`);
  assert.ok(endpoint?.kind === "address");
  return { endpoint, source };
}

const LAN = candidate("192.168.1.12", "internal-ip");
const EXTERNAL = candidate("198.51.100.2", "node-address");
const DISCOVERED = candidate("198.51.100.8", "discovered");

/** One tunnel, with a planner that configures the first candidate that is not skipped. */
class Tunnel {
  readonly rotation: EndpointRotation;
  #records: TunnelRecords = new Map();
  candidates: readonly EndpointCandidate[];
  device: PeerStatus;
  seconds = 0;
  contacts = 0;
  /** Each configured endpoint, and the second in which it was configured. */
  readonly history: [number, string][] = [];

  constructor(candidates: readonly EndpointCandidate[], existing?: Partial<PeerStatus>) {
    this.candidates = candidates;
    this.device = { ...peer(1, 0), endpoint: undefined, ...existing };
    const record = this.#read();
    this.rotation = existing ? EndpointRotation.adopt(record) : new EndpointRotation();
    this.plan();
  }

  plan(): void {
    const { answered, skipped } = this.rotation;
    const rank = (each: EndpointCandidate) => (sameEndpoint(each.endpoint, answered) ? 0 : 1);
    const candidates = this.candidates.toSorted((a, b) => rank(a) - rank(b));
    const endpoint = candidates.find((each) => !skipped.has(formatEndpoint(each.endpoint)))?.endpoint;
    if (endpoint && !sameEndpoint(endpoint, this.device.endpoint)) {
      this.history.push([this.seconds, endpoint.address.text]);
      this.device = { ...this.device, endpoint };
    }
    if (this.rotation.plan({ endpoint, candidates }, this.seconds * 1000)) this.contacts += 1;
  }

  /** @param sent the bytes sent in a given second */
  run(seconds: number, sent: (second: number) => number = () => 0): void {
    for (const end = this.seconds + seconds; this.seconds < end; ) {
      this.seconds += 1;
      this.device = { ...this.device, sentBytes: this.device.sentBytes + sent(this.seconds) };
      if (this.rotation.observe(this.#read())) this.plan();
    }
  }

  answer({ endpoint }: EndpointCandidate): void {
    const receivedBytes = this.device.receivedBytes + 92;
    this.device = { ...this.device, endpoint, receivedBytes, latestHandshake: START + this.seconds };
    this.run(1);
  }

  #read() {
    this.#records = recordReading(this.#records, [this.device], this.seconds * 1000, START + this.seconds);
    return this.#records.get(key(1)) ?? assert.fail("no record");
  }
}

describe("EndpointRotation", () => {
  it("tries each candidate for 6 s with a packet, and keeps the one that answers", () => {
    const tunnel = new Tunnel([LAN, EXTERNAL, DISCOVERED]);
    tunnel.run(7);
    tunnel.answer(EXTERNAL);
    tunnel.run(600);
    assert.deepEqual(tunnel.history, [
      [0, "192.168.1.12"],
      [6, "198.51.100.2"],
    ]);
    assert.equal(tunnel.contacts, 2);
    assert.equal(tunnel.rotation.isWaiting, false);
  });

  it("follows the other end to the endpoint that it sends from", () => {
    const tunnel = new Tunnel([EXTERNAL, LAN]);
    tunnel.answer(LAN);
    tunnel.run(60);
    assert.equal(tunnel.rotation.answered, LAN.endpoint);
    assert.equal(tunnel.history.length, 1);
  });

  it("does not take unanswered keepalives for a failure", () => {
    const tunnel = new Tunnel([EXTERNAL, LAN], { persistentKeepalive: 1 });
    tunnel.answer(EXTERNAL);
    tunnel.run(110, () => 32);
    assert.equal(tunnel.history.length, 1);
  });

  it("moves on 17 s after traffic gets no answer, when WireGuard's own new handshake has failed", () => {
    const tunnel = new Tunnel([EXTERNAL, LAN]);
    tunnel.answer(EXTERNAL);
    tunnel.run(20, () => 160);
    assert.deepEqual(tunnel.history.at(-1), [19, "192.168.1.12"]);
  });

  it("starts from the device's endpoint, and leaves a live session alone", () => {
    const tunnel = new Tunnel([EXTERNAL, LAN], { endpoint: LAN.endpoint, latestHandshake: START - 100 });
    tunnel.run(600);
    assert.deepEqual([tunnel.history, tunnel.contacts], [[], 0]);
  });

  it("checks the endpoint of an expired session once, because the last agent may only have been trying it", () => {
    const existing = { endpoint: LAN.endpoint, latestHandshake: START - 1000 };
    const [idle, dead] = [new Tunnel([EXTERNAL, LAN], existing), new Tunnel([EXTERNAL, LAN], existing)];
    idle.answer(LAN);
    for (const tunnel of [idle, dead]) tunnel.run(20);
    assert.deepEqual([idle.history, idle.contacts], [[], 1]);
    assert.deepEqual(dead.history, [[17, "198.51.100.2"]]);
  });

  it("pauses ever longer on the discovered endpoint, and is never away from it for 30 s", () => {
    const tunnel = new Tunnel([LAN, DISCOVERED, EXTERNAL]);
    tunnel.run(3600);
    const visits = tunnel.history.flatMap(([start, address], i) =>
      address === "198.51.100.8" ? { start, end: tunnel.history[i + 1]?.[0] ?? start } : [],
    );
    assert.ok(visits.every(({ start }, i) => start - (visits[i - 1]?.end ?? 0) <= 12));
    assert.ok(tunnel.history.length < 100, `${tunnel.history.length} changes in an hour`);
  });

  it("pauses on a node's own address that has worked, so that it resumes when an outage ends", () => {
    for (const own of [LAN, candidate("[2001:db8::2]", "node-address")]) {
      const tunnel = new Tunnel([own, DISCOVERED]);
      tunnel.answer(own);
      tunnel.run(3500, () => 160);
      const absences = tunnel.history.flatMap(([start, address], i) =>
        address === "198.51.100.8" ? (tunnel.history[i + 1]?.[0] ?? start) - start : [],
      );
      assert.deepEqual([...new Set(absences)], [6]);
    }
  });

  it("moves all dead tunnels at the same moments, whenever they failed", () => {
    const moments = new Set<number>();
    for (let offset = 0; offset < 100; offset += 1) {
      const tunnel = new Tunnel([DISCOVERED, EXTERNAL, LAN].slice(0, 2 + (offset % 2)));
      tunnel.answer(DISCOVERED);
      tunnel.run(offset);
      tunnel.run(1200, () => 160);
      for (const [second] of tunnel.history) if (second >= 600 && second < 1200) moments.add(second);
    }
    assert.equal(moments.size, 15, "three changes in each of five rounds");
  });

  it("tries a new candidate within 6 s, during a pause or after the only one has failed", () => {
    for (const before of [[EXTERNAL, LAN], [LAN]]) {
      const tunnel = new Tunnel(before);
      tunnel.run(500);
      tunnel.candidates = [...before, DISCOVERED];
      const changes = tunnel.history.length;
      tunnel.plan();
      tunnel.run(6);
      assert.ok(tunnel.history.slice(changes).some(([, address]) => address === "198.51.100.8"));
    }
  });
});
