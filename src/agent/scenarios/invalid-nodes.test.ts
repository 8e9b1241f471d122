/** An invalid Node field is ignored and reported, and does not affect other objects. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import fc from "fast-check";
import { mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";
import {
  assertOnlyBadReported,
  assertSamePlans,
  assertUnaffected,
  badNode,
  GOOD_KEYS,
  plansWith,
  reasonsOf,
} from "../testing/invalid-objects.test-kit.ts";

/** Values that are invalid in every field except free text. */
const GARBAGE: Readonly<Record<string, string>> = {
  blank: " ",
  "a word": "garbage",
  "a smiley": "🦊",
  "digits of another script": "１２３",
  "a control character": "\u0000\u001b[2J",
  "a JSON null": "null",
  "a JSON list": "[1]",
  "a negative number": "-1",
  "much too large a number": "9".repeat(30),
  "300 characters": "x".repeat(300),
  "1 MB": "x".repeat(1_000_000),
  "half of a character": "\ud800",
  "an address of 5 numbers": "10.0.0.0.1/24",
  "a prefix that is too long": "10.0.0.0/33",
  "a port that is too large": "192.0.2.9:65536",
  "port 0": "192.0.2.9:0",
};

/** The problems reported for garbage in each annotation, by short name. */
const ANNOTATIONS: Readonly<Record<string, readonly string[]>> = {
  key: ["annotation-invalid", "node-without-key"],
  endpoint: ["annotation-invalid", "node-without-endpoint"],
  "force-endpoint": ["annotation-invalid"],
  "internal-ip": ["annotation-invalid"],
  "force-internal-ip": ["annotation-invalid"],
  "last-seen": ["node-stale"],
  "persistent-keepalive": ["annotation-invalid"],
  "discovered-endpoints": ["annotation-invalid"],
  "allowed-location-ips": ["annotation-invalid"],
  granularity: ["annotation-invalid"],
  "cni-compatibility-ip": ["annotation-invalid"],
  "wireguard-ip": ["annotation-invalid"],
};

/** Entries of `GARBAGE` that are valid in these annotations. */
const VALID: Readonly<Record<string, readonly string[]>> = {
  key: ["blank"],
  "allowed-location-ips": ["blank"],
};

/** An empty value here means "none", which differs from a missing annotation. */
const EMPTY_MEANS_NONE = ["force-endpoint", "force-internal-ip"];

describe("a Node with an invalid annotation", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  for (const [annotation, reasons] of Object.entries(ANNOTATIONS)) {
    it(`${annotation}: is ignored and reported`, () => {
      const missing = plansWith({ node: badNode({ annotations: { [annotation]: undefined } }) });
      assertUnaffected(missing, plansWith(), `no ${annotation}`);
      for (const [what, text] of Object.entries(GARBAGE)) {
        const plans = plansWith({ node: badNode({ annotations: { [annotation]: text } }) });
        if (annotation !== "last-seen") assertSamePlans(plans, missing, what);
        assertUnaffected(plans, plansWith(), what);
        assertOnlyBadReported(plans);
        if (VALID[annotation]?.includes(what)) continue;
        for (const plan of plans.values()) assert.deepEqual(reasonsOf(plan), reasons, what);
      }
    });

    it(`${annotation}: an empty or non-string value is treated as missing`, () => {
      const missing = plansWith({ node: badNode({ annotations: { [annotation]: undefined } }) });
      const values = [7, [], ["x"], {}, null, true, ...(EMPTY_MEANS_NONE.includes(annotation) ? [] : [""])];
      for (const value of values) {
        const plans = plansWith({ node: badNode({ annotations: { [annotation]: value } }) });
        assertSamePlans(plans, missing, JSON.stringify(value));
      }
    });
  }

  it("does not affect other nodes in a mesh with Kilo agents", () => {
    const without = plansWith({ mixed: true });
    assert.ok([...without.values()].every(({ mode }) => mode === "kilo"));
    for (const annotation of Object.keys(ANNOTATIONS)) {
      for (const [what, text] of Object.entries(GARBAGE)) {
        const plans = plansWith({ node: badNode({ annotations: { [annotation]: text } }), mixed: true });
        assertUnaffected(plans, without, `${annotation}: ${what}`);
        assertOnlyBadReported(plans);
      }
    }
  });

  for (const annotation of ["location", "leader"]) {
    it(`${annotation}: accepts any text without affecting other nodes`, () => {
      for (const [what, text] of Object.entries(GARBAGE)) {
        const plans = plansWith({ node: badNode({ annotations: { [annotation]: `z${text}` } }) });
        assertUnaffected(plans, plansWith(), what);
        assert.deepEqual(
          [...plans.values()]
            .flatMap(({ problems }) => problems)
            .filter(({ reason }) => reason !== "annotation-suspicious"),
          [],
          what,
        );
      }
    });
  }

  it("reports an unparsable key as invalid, not only as missing", () => {
    for (const plan of plansWith({ node: badNode({ annotations: { key: "AAAA" } }) }).values()) {
      assert.deepEqual(reasonsOf(plan), ["annotation-invalid", "node-without-key"]);
    }
  });

  it("drops only the invalid entry of allowed-location-ips", () => {
    const list = (text: string) =>
      plansWith({ node: badNode({ annotations: { "allowed-location-ips": text } }) });
    const plans = list("10.1.0.0/16, nonsense, 10.2.0.0/16");
    assertSamePlans(plans, list("10.1.0.0/16,10.2.0.0/16"), "a bad entry");
    for (const plan of plans.values()) assert.deepEqual(reasonsOf(plan), ["annotation-invalid"]);
  });
});

describe("a Node with well-formed but unusable values", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  const cases: Readonly<
    Record<string, { readonly node: Parameters<typeof badNode>[0]; readonly reasons: readonly string[] }>
  > = {
    "another node's key": { node: { annotations: { key: GOOD_KEYS[0] } }, reasons: ["duplicate-key"] },
    "a Peer's key, which the node wins": { node: { annotations: { key: GOOD_KEYS[3] } }, reasons: [] },
    "a key of 32 zero bytes": {
      node: { annotations: { key: Buffer.alloc(32).toString("base64") } },
      reasons: ["annotation-invalid", "node-without-key"],
    },
    "another node's pod CIDR": {
      node: { spec: { podCIDR: "10.244.0.0/24" } },
      reasons: ["duplicate-prefix"],
    },
    "another node's endpoint": {
      node: { annotations: { endpoint: "203.0.113.1:51820" } },
      reasons: ["endpoint-shared"],
    },
    "an endpoint on loopback": {
      node: { annotations: { endpoint: "127.0.0.1:51820" } },
      reasons: ["address-ignored", "node-without-endpoint"],
    },
    "an internal IP on loopback": {
      node: { annotations: { "internal-ip": "127.0.0.1/8" } },
      reasons: ["address-ignored"],
    },
    "no pod CIDR": { node: { spec: { podCIDR: undefined } }, reasons: ["node-without-pod-cidr"] },
    "a last check-in of a year ago": {
      node: { annotations: { "last-seen": "1735689600" } },
      reasons: ["node-stale"],
    },
    "a last check-in in the year 5138": {
      node: { annotations: { "last-seen": "99999999999" } },
      reasons: ["clock-ahead"],
    },
    "a pod CIDR of all addresses": {
      node: { spec: { podCIDR: "0.0.0.0/0" } },
      reasons: ["default-route-refused"],
    },
    "a location IP that contains the node's own endpoint": {
      node: { annotations: { "allowed-location-ips": "192.0.2.0/24" } },
      reasons: ["location-ip-over-underlay"],
    },
    "a location IP that contains all addresses": {
      node: { annotations: { "allowed-location-ips": "0.0.0.0/0" } },
      reasons: ["location-ip-left-out"],
    },
  };

  for (const [name, { node, reasons }] of Object.entries(cases)) {
    it(`${name}: is reported, and other nodes keep their prefixes`, () => {
      const plans = plansWith({ node: badNode(node) });
      if (name.includes("Peer's")) return assertNamedPeer(plans);
      assertUnaffected(plans, plansWith(), name);
      const reported = new Set([...plans.values()].flatMap(reasonsOf));
      for (const reason of reasons) assert.ok(reported.has(reason as never), `${[...reported]}`);
    });
  }

  it("treats an invalid spec.podCIDR or spec.podCIDRs as missing", () => {
    const missing = plansWith({ node: badNode({ spec: { podCIDR: undefined } }) });
    for (const [what, text] of Object.entries(GARBAGE)) {
      for (const spec of [{ podCIDR: text }, { podCIDR: undefined, podCIDRs: [text, text] }]) {
        const plans = plansWith({ node: badNode({ spec }) });
        assertSamePlans(plans, missing, what);
        assertOnlyBadReported(plans);
        for (const plan of plans.values())
          assert.deepEqual(reasonsOf(plan), ["node-without-pod-cidr", "pod-cidr-invalid"], what);
      }
    }
    for (const value of ["", 7, {}, null, [[]]]) {
      const plans = plansWith({ node: badNode({ spec: { podCIDR: value, podCIDRs: value } }) });
      assertSamePlans(plans, missing, JSON.stringify(value));
    }
  });

  it("drops only the invalid one of two pod CIDRs", () => {
    const plans = plansWith({ node: badNode({ spec: { podCIDRs: ["10.244.9.0/24", "fd00::/129"] } }) });
    assertSamePlans(plans, plansWith({ node: badNode() }), "half of the pod CIDRs");
    for (const plan of plans.values()) assert.deepEqual(reasonsOf(plan), ["pod-cidr-invalid"]);
  });

  it("tolerates any value in labels and status.addresses", () => {
    for (const [what, text] of Object.entries(GARBAGE)) {
      // Locations are numbered in name order, so even a valid one that sorts first would renumber the others.
      const labels = { "topology.kubernetes.io/region": `z${text}` };
      const status = {
        addresses: [
          { type: "InternalIP", address: text },
          { type: text, address: "10.0.0.1" },
        ],
      };
      assertUnaffected(plansWith({ node: badNode({ labels, status }) }), plansWith(), what);
    }
    for (const addresses of ["text", 7, {}, null, [null, 7, "text", [], { type: 7, address: {} }]]) {
      assertUnaffected(
        plansWith({ node: badNode({ status: { addresses } }) }),
        plansWith(),
        String(addresses),
      );
    }
  });

  it("keeps the other tunnels for any combination of annotation values", () => {
    const names = [...Object.keys(ANNOTATIONS), "location", "leader"].filter(
      (name) => !["key"].includes(name),
    );
    const texts = fc.oneof(
      fc.string({ unit: "binary", maxLength: 40 }),
      fc.ipV4(),
      fc.ipV6(),
      fc.tuple(fc.ipV4(), fc.nat(40)).map(([ip, length]) => `${ip}/${length}`),
      fc.tuple(fc.ipV4(), fc.nat(70_000)).map(([ip, port]) => `${ip}:${port}`),
      fc.json(),
    );
    const annotations = fc.dictionary(fc.constantFrom(...names), texts, { maxKeys: 4 });
    fc.assert(
      fc.property(annotations, (changed) => {
        const plans = plansWith({ node: badNode({ annotations: changed }) });
        for (const [hostname, plan] of plans) {
          assert.equal(plan.ready, true);
          const keys = plan.state.mesh?.device.peers.map(({ publicKey }) => publicKey) ?? [];
          if (plan.leader)
            for (const key of LEADERS_AND_LAPTOP)
              if (!isOwn(hostname, key)) assert.ok(keys.includes(key), hostname);
        }
      }),
      { numRuns: 200 },
    );
  });
});

/** The leaders of A and B, and the laptop. They must remain peers whatever another Node contains. */
const LEADERS_AND_LAPTOP = [GOOD_KEYS[0], GOOD_KEYS[2], GOOD_KEYS[3]];

function isOwn(hostname: string, key: string): boolean {
  return (hostname === "a1" && key === GOOD_KEYS[0]) || (hostname === "b1" && key === GOOD_KEYS[2]);
}

function assertNamedPeer(plans: ReturnType<typeof plansWith>): void {
  for (const { problems } of plans.values()) {
    assert.ok(problems.some(({ object, reason }) => object.name === "lap" && reason === "duplicate-key"));
  }
}
