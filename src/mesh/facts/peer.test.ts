import assert from "node:assert/strict";
import test from "node:test";
import { formatEndpoint } from "../../wireguard/index.ts";
import { K1, KP, peer } from "../fixtures.test-kit.ts";
import type { PeerObject } from "../objects.ts";
import { MAX_ALLOWED_IPS, peerFacts } from "./peer.ts";
import { isReadyPeer, whyPeerNotReady } from "./readiness.ts";

function read(spec: PeerObject["spec"]) {
  const { facts, problems } = peerFacts(peer("p", spec));
  return {
    facts,
    written: facts.writtenAllowedIPs.map(({ text }) => text),
    allowed: facts.allowedIPs.map(({ text }) => text),
    endpoint: facts.endpoint && formatEndpoint(facts.endpoint),
    reasons: problems.map(({ reason }) => reason),
    why: whyPeerNotReady(facts)?.reason,
  };
}

test("invalid allowed IPs are skipped and the others are kept", () => {
  assert.deepEqual(read({ allowedIPs: ["10.0.0.1", "foo"] }).written, []);
  const some = read({ publicKey: KP, allowedIPs: ["foo", "10.0.0.1/24", "10.0.0.2/32"] });
  assert.deepEqual(some.written, ["10.0.0.1/24", "10.0.0.2/32"]);
  assert.deepEqual(some.reasons, ["peer-invalid", "host-bits-masked"]);
  assert.equal(some.why, undefined);
});

test("an endpoint needs a valid IP address or DNS name", () => {
  assert.equal(read({ endpoint: { dnsOrIP: { ip: "foo" }, port: 1 } }).endpoint, undefined);
  assert.equal(read({ endpoint: { port: 51820 } }).endpoint, undefined);
  assert.equal(
    read({ endpoint: { dnsOrIP: { dns: "home.example" }, port: 51820 } }).endpoint,
    "home.example:51820",
  );
});

test("the keepalive is in seconds, and a negative value turns it off", () => {
  assert.equal(read({ persistentKeepalive: -1 }).facts.persistentKeepalive, 0);
  assert.equal(read({ persistentKeepalive: 1 }).facts.persistentKeepalive, 1);
  assert.equal(read({ persistentKeepalive: 10 }).facts.persistentKeepalive, 10);
});

test("an endpoint's IP address takes precedence over its DNS name", () => {
  const { endpoint } = read({
    endpoint: { dnsOrIP: { ip: "198.51.100.7", dns: "home.example" }, port: 51820 },
  });
  assert.equal(endpoint, "198.51.100.7:51820");
});

test("the legacy endpoint form is accepted", () => {
  assert.equal(read({ endpoint: { ip: "198.51.100.7", port: 51820 } }).endpoint, "198.51.100.7:51820");
});

test("host bits are cleared and reported, and the resulting duplicates are merged", () => {
  const { allowed, reasons } = read({ allowedIPs: ["10.5.0.1/24", "10.5.0.2/24"] });
  assert.deepEqual(allowed, ["10.5.0.0/24"]);
  assert.deepEqual(reasons, ["host-bits-masked", "host-bits-masked"]);
});

test("allowed IPs beyond the limit are dropped and reported", () => {
  const allowedIPs = Array.from(
    { length: 55_000 },
    (_, index) => `172.${16 + (index >> 15)}.${(index >> 7) & 255}.${(index & 127) * 2}/32`,
  );
  const { allowed, reasons, why } = read({ publicKey: KP, allowedIPs });
  assert.equal(allowed.length, MAX_ALLOWED_IPS);
  assert.deepEqual(reasons, ["peer-too-large"]);
  assert.equal(why, undefined);
  assert.deepEqual(read({ publicKey: KP, allowedIPs: allowedIPs.slice(0, MAX_ALLOWED_IPS) }).reasons, []);
});

test("an invalid preshared key excludes the Peer and appears in no message", () => {
  const secret = "not-a-key-but-secret";
  const { facts, problems } = peerFacts(
    peer("p", { publicKey: KP, allowedIPs: ["10.5.0.1/32"], presharedKey: secret }),
  );
  assert.equal(isReadyPeer(facts), false);
  assert.ok(!JSON.stringify(problems).includes(secret));
  assert.equal(read({ publicKey: KP, allowedIPs: ["10.5.0.1/32"], presharedKey: K1 }).why, undefined);
});

test("a Peer without a key or an allowed IP is excluded with that reason", () => {
  assert.equal(read({ allowedIPs: ["10.5.0.1/32"] }).why, "peer-without-key");
  assert.equal(read({ publicKey: KP, allowedIPs: [] }).why, "peer-without-allowed-ips");
  assert.equal(read({ publicKey: KP, allowedIPs: null }).why, "peer-without-allowed-ips");
  assert.equal(
    read({ publicKey: "A".repeat(43).concat("="), allowedIPs: ["10.5.0.1/32"] }).why,
    "peer-without-key",
  );
  assert.equal(read(undefined).why, "peer-without-key");
});
