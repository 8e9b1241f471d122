/** An invalid Peer field is reported, and does not affect other objects. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import fc from "fast-check";
import { keyOf } from "../testing/fake-cluster.test-kit.ts";
import { mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";
import {
  assertOnlyBadReported,
  assertSamePlans,
  assertUnaffected,
  BAD,
  badPeer,
  GOOD_KEYS,
  plansWith,
  reasonsOf,
} from "../testing/invalid-objects.test-kit.ts";

const LONG = "x".repeat(1_000_000);

/** Values that are invalid in every field. */
const NONSENSE: Readonly<Record<string, unknown>> = {
  "a word": "garbage",
  "a smiley": "🦊",
  "a control character": "\u0000\u001b[2J",
  "half of a character": "\ud800",
  "1 MB": LONG,
  "a number": 7.5,
  "a number below 0": -1,
  "a number of 2^70": 2 ** 70,
  true: true,
  "a list": [[]],
  "an object": { a: { b: "c" } },
};

interface Row {
  readonly spec: unknown;
  readonly reasons: readonly string[];
}

/** Faults that exclude the whole Peer. */
const EXCLUDED: Readonly<Record<string, Row>> = {
  "no spec": { spec: undefined, reasons: ["peer-without-key"] },
  "spec is null": { spec: null, reasons: ["peer-without-key"] },
  "spec is a string": { spec: "text", reasons: ["peer-without-key"] },
  "spec is a list": { spec: [], reasons: ["peer-without-key"] },
  "no key": { spec: { publicKey: undefined }, reasons: ["peer-without-key"] },
  "an empty key": { spec: { publicKey: "" }, reasons: ["peer-without-key"] },
  "a key of 31 bytes": {
    spec: { publicKey: Buffer.alloc(31, 1).toString("base64") },
    reasons: ["peer-without-key"],
  },
  "a key of 33 bytes": {
    spec: { publicKey: Buffer.alloc(33, 1).toString("base64") },
    reasons: ["peer-without-key"],
  },
  "a key of zeros": {
    spec: { publicKey: Buffer.alloc(32).toString("base64") },
    reasons: ["peer-without-key"],
  },
  "a key in hexadecimal": { spec: { publicKey: "01".repeat(32) }, reasons: ["peer-without-key"] },
  "no allowed IPs": { spec: { allowedIPs: undefined }, reasons: ["peer-without-allowed-ips"] },
  "allowed IPs are null": { spec: { allowedIPs: null }, reasons: ["peer-without-allowed-ips"] },
  "allowed IPs are empty": { spec: { allowedIPs: [] }, reasons: ["peer-without-allowed-ips"] },
  "an empty allowed IP": {
    spec: { allowedIPs: [""] },
    reasons: ["peer-invalid", "peer-without-allowed-ips"],
  },
  "allowed IPs are a string": {
    spec: { allowedIPs: "10.9.0.0/24" },
    reasons: ["peer-invalid", "peer-without-allowed-ips"],
  },
  "an allowed IP without length": {
    spec: { allowedIPs: ["10.9.0.1"] },
    reasons: ["peer-invalid", "peer-without-allowed-ips"],
  },
  "an allowed IP of /33": {
    spec: { allowedIPs: ["10.9.0.0/33"] },
    reasons: ["peer-invalid", "peer-without-allowed-ips"],
  },
  "60,000 invalid allowed IPs": {
    spec: { allowedIPs: Array.from({ length: 60_000 }, (_, i) => `10.9.0.${i}/24x`) },
    reasons: ["peer-invalid", "peer-without-allowed-ips"],
  },
  "a preshared key of 31 bytes": {
    spec: { presharedKey: Buffer.alloc(31, 1).toString("base64") },
    reasons: ["peer-invalid"],
  },
};

/** Faults that leave the Peer usable. `like` is the equivalent valid spec. */
const PARTLY_USED: Readonly<Record<string, Row & { readonly like: unknown }>> = {
  "host bits": {
    spec: { allowedIPs: ["10.9.0.7/24"] },
    like: { allowedIPs: ["10.9.0.0/24"] },
    reasons: ["host-bits-masked"],
  },
  "one of two allowed IPs is invalid": {
    spec: { allowedIPs: ["10.9.0.0/24", "nonsense"] },
    like: {},
    reasons: ["peer-invalid"],
  },
  "a node's pod CIDR": {
    spec: { allowedIPs: ["10.244.1.0/24", "10.9.0.0/24"] },
    like: {},
    reasons: ["duplicate-prefix"],
  },
  "another Peer's prefix": {
    spec: { allowedIPs: ["10.5.0.1/32", "10.9.0.0/24"] },
    like: {},
    reasons: ["duplicate-prefix"],
  },
  "a node's internal IP": {
    spec: { allowedIPs: ["10.0.2.1/32", "10.9.0.0/24"] },
    like: {},
    reasons: ["duplicate-prefix"],
  },
  "the same allowed IP 10,000 times": {
    spec: { allowedIPs: new Array<string>(10_000).fill("10.9.0.0/24") },
    like: {},
    reasons: [],
  },
  "both an IP address and a DNS name": {
    spec: { endpoint: { dnsOrIP: { ip: "192.0.2.9", dns: "example.com" }, port: 51820 } },
    like: {},
    reasons: [],
  },
  "the legacy endpoint format": {
    spec: { endpoint: { ip: "192.0.2.9", port: 51820 } },
    like: {},
    reasons: [],
  },
  "port 0": {
    spec: { endpoint: { dnsOrIP: { ip: "192.0.2.9" }, port: 0 } },
    like: { endpoint: undefined },
    reasons: ["peer-invalid"],
  },
  "port 65536": {
    spec: { endpoint: { dnsOrIP: { ip: "192.0.2.9" }, port: 65536 } },
    like: { endpoint: undefined },
    reasons: ["peer-invalid"],
  },
  "a port that is a string": {
    spec: { endpoint: { dnsOrIP: { ip: "192.0.2.9" }, port: "51820" } },
    like: { endpoint: undefined },
    reasons: ["peer-invalid"],
  },
  "an endpoint without address": {
    spec: { endpoint: { port: 51820 } },
    like: { endpoint: undefined },
    reasons: ["peer-invalid"],
  },
  "a name of 300 characters": {
    spec: { endpoint: { dnsOrIP: { dns: "x".repeat(300) }, port: 51820 } },
    like: { endpoint: undefined },
    reasons: ["peer-invalid"],
  },
  "a keepalive of 65536": {
    spec: { persistentKeepalive: 65536 },
    like: { persistentKeepalive: 0 },
    reasons: ["peer-invalid"],
  },
  "a keepalive that is a string": {
    spec: { persistentKeepalive: "25" },
    like: { persistentKeepalive: 0 },
    reasons: ["peer-invalid"],
  },
  "an all-zero preshared key": {
    spec: { presharedKey: Buffer.alloc(32).toString("base64") },
    like: {},
    reasons: [],
  },
};

describe("an invalid Peer", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  for (const [name, { spec, reasons }] of Object.entries(EXCLUDED)) {
    it(`${name}: the Peer is excluded and reported`, () => {
      const plans = plansWith({ peer: badPeer(spec) });
      assertSameDevices(plans, plansWith());
      assertUnaffected(plans, plansWith(), name);
      assertOnlyBadReported(plans);
      for (const plan of plans.values()) assert.deepEqual(reasonsOf(plan), reasons);
    });
  }

  for (const [name, { spec, like, reasons }] of Object.entries(PARTLY_USED)) {
    it(`${name}: the rest of the Peer is used`, () => {
      const plans = plansWith({ peer: badPeer(spec) });
      assertSamePlans(plans, plansWith({ peer: badPeer(like) }), name);
      assertUnaffected(plans, plansWith(), name);
      assertOnlyBadReported(plans);
      for (const plan of plans.values()) assert.deepEqual(reasonsOf(plan), reasons);
    });
  }

  for (const field of ["publicKey", "allowedIPs", "presharedKey", "persistentKeepalive", "endpoint"]) {
    it(`${field}: any invalid value is reported in a short message`, () => {
      for (const [what, value] of Object.entries(NONSENSE)) {
        const plans = plansWith({ peer: badPeer({ [field]: value }) });
        assertUnaffected(plans, plansWith(), what);
        assertOnlyBadReported(plans);
        for (const plan of plans.values()) assert.notDeepEqual(reasonsOf(plan), [], what);
      }
    });
  }

  for (const field of ["ip", "dns", "port"]) {
    it(`endpoint.${field}: any invalid value is reported, and the Peer gets no endpoint`, () => {
      for (const [what, value] of Object.entries(NONSENSE)) {
        if (field === "dns" && value === "garbage") continue;
        const endpoint =
          field === "port"
            ? { dnsOrIP: { ip: "192.0.2.9" }, port: value }
            : { dnsOrIP: { [field]: value }, port: 51820 };
        const plans = plansWith({ peer: badPeer({ endpoint }) });
        assertSamePlans(plans, plansWith({ peer: badPeer({ endpoint: undefined }) }), what);
        for (const plan of plans.values()) assert.deepEqual(reasonsOf(plan), ["peer-invalid"], what);
      }
    });
  }

  it("gets no tunnel if its preshared key is a number", () => {
    for (const { state } of plansWith({ peer: badPeer({ presharedKey: 7 }) }).values()) {
      assert.ok(state.mesh?.device.peers.every(({ publicKey }) => publicKey !== keyOf(9)));
    }
  });

  it("cannot take the key of a node or of another Peer", () => {
    for (const publicKey of GOOD_KEYS) {
      const plans = plansWith({ peer: badPeer({ publicKey }) });
      assertUnaffected(plans, plansWith(), publicKey);
      for (const plan of plans.values()) assert.deepEqual(reasonsOf(plan), ["duplicate-key"]);
    }
  });

  it("is reported if its DNS name does not resolve", () => {
    const plans = plansWith({
      peer: badPeer({ endpoint: { dnsOrIP: { dns: "nowhere.example" }, port: 1 } }),
    });
    assertUnaffected(plans, plansWith(), "an unresolved name");
    for (const plan of plans.values()) assert.deepEqual(reasonsOf(plan), ["name-unresolved"]);
  });

  it("cannot divert the default route, the underlay or the mesh with its allowed IPs", () => {
    for (const prefix of [
      "0.0.0.0/0",
      "::/0",
      "0.0.0.0/1",
      "198.51.100.0/24",
      "10.0.0.0/8",
      "10.4.0.0/16",
      "192.0.2.9/32",
    ]) {
      const plans = plansWith({ peer: badPeer({ allowedIPs: [prefix] }) });
      assertUnaffected(plans, plansWith(), prefix);
      assert.ok(
        [...plans.values()].some((plan) => reasonsOf(plan).length > 0),
        prefix,
      );
    }
  });

  it("affects no other object and throws for no JSON value", () => {
    const value = fc.jsonValue({ maxDepth: 3 });
    const spec = fc.record(
      {
        publicKey: value,
        allowedIPs: value,
        endpoint: value,
        presharedKey: value,
        persistentKeepalive: value,
      },
      { requiredKeys: [] },
    );
    const without = plansWith();
    fc.assert(
      fc.property(fc.oneof(spec, value), (any) => {
        const plans = plansWith({ peer: badPeer(any) });
        assertUnaffected(plans, without, JSON.stringify(any));
        assertOnlyBadReported(plans);
      }),
      { numRuns: 200 },
    );
  });
});

function assertSameDevices(
  actual: ReturnType<typeof plansWith>,
  expected: ReturnType<typeof plansWith>,
): void {
  for (const [hostname, { state }] of actual) {
    assert.deepEqual(state.mesh?.device, expected.get(hostname)?.state.mesh?.device, `${BAD} on ${hostname}`);
  }
}
