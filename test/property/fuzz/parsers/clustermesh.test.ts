/** Fuzzes the Nodes and Peers of member clusters, whose owners may be hostile. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { parseObservedPeer, planClusters } from "../../../../src/clustermesh/plan/index.ts";
import { key, node, pair, peersOf, planInput } from "../../../../src/clustermesh/plan/plan.test-kit.ts";
import { mutatedText, NASTY_JSON } from "../generators/mutations.ts";
import { runs } from "../runs.ts";
import { assertLinearTime } from "./assertions.ts";

const DISCOVERED = JSON.stringify({ [key(1)]: { IP: "203.0.113.7", Port: 51820, Zone: "" } });
const TEXTS = [
  DISCOVERED,
  "203.0.113.1:51820",
  "[2001:db8::1]:1",
  "node.example:51820",
  "10.1.255.1/24",
  "10.1.1.0/24",
  key(1),
];
const NAMES = [
  "key",
  "wireguard-ip",
  "clustermesh-endpoint",
  "force-endpoint",
  "discovered-endpoints",
  "granularity",
  "location",
  "internal-ip",
];

/** Returns a mesh in which the node of cluster `a` is malformed, while `b` and `c` are valid. */
function meshWithBadNode(annotations: Readonly<Record<string, string>>, pods: string, address: string) {
  const valid = { name: "a1", key: key(1), pods: ["10.1.1.0/24"], wireguardIP: "10.1.255.1/24" };
  return planInput({
    a: {
      networks: ["10.1.0.0/16"],
      nodes: [node({ ...valid, pods: [pods], internal: [address], external: [address], annotations })],
    },
    b: {
      networks: ["10.2.0.0/16"],
      nodes: [
        node({
          ...valid,
          name: "b1",
          key: key(2),
          pods: ["10.2.1.0/24"],
          wireguardIP: "10.2.255.1/24",
          external: ["203.0.113.2"],
        }),
      ],
    },
    c: {
      networks: ["10.3.0.0/16"],
      nodes: [
        node({
          ...valid,
          name: "c1",
          key: key(3),
          pods: ["10.3.1.0/24"],
          wireguardIP: "10.3.255.1/24",
          external: ["203.0.113.3"],
        }),
      ],
    },
  });
}

describe("a malformed node in one cluster", () => {
  it("does not affect the Peers between the other clusters", () => {
    const expected = peersOf(pair(meshWithBadNode({}, "10.1.1.0/24", "192.168.1.1"), "b", "c"));
    const text = mutatedText(TEXTS);
    fc.assert(
      fc.property(
        fc.dictionary(fc.constantFrom(...NAMES), text),
        text,
        text,
        (annotations, pods, address) => {
          const input = meshWithBadNode(annotations, pods, address);
          assert.deepEqual(peersOf(pair(input, "b", "c")), expected);
          for (const { message } of planClusters(input).meshes.get("kilo/mesh")?.members[0]?.exported
            ?.skipped ?? []) {
            assert.ok(message.length < 1000, "the message is too long");
          }
        },
      ),
      runs(100),
    );
  });

  it("takes linear time to plan, however many addresses it has", () => {
    const make = (size: number) => {
      const discovered = Object.fromEntries(
        Array.from({ length: size }, (_, i) => [key(i), { IP: "203.0.113.7", Port: 1 }]),
      );
      const addresses = Array.from({ length: size }, (_, i) => `192.168.${(i >> 8) & 255}.${i & 255}`);
      const many = node({
        name: "a1",
        key: key(1),
        wireguardIP: "10.1.255.1/24",
        internal: addresses,
        annotations: {
          "discovered-endpoints": JSON.stringify(discovered),
          "allowed-location-ips": addresses.join(),
        },
      });
      return planInput({
        a: { networks: ["10.1.0.0/16", "10.244.0.0/16"], nodes: [many] },
        b: { networks: ["10.2.0.0/16"] },
      });
    };
    assertLinearTime(make, (input) => planClusters(input), 5_000);
    const [peer] = peersOf(pair(make(100_000), "a", "b"));
    assert.ok((peer?.allowedIPs.length ?? 0) < 30, "the Peer's allowed IPs are not capped");
  });
});

describe("an existing Peer", () => {
  it("is parsed to a stable canonical form, whatever its spec", () => {
    for (const spec of NASTY_JSON) parseObservedPeer({ metadata: { name: "x" }, spec });
    fc.assert(
      fc.property(
        fc.dictionary(
          fc.constantFrom("allowedIPs", "endpoint", "publicKey", "persistentKeepalive"),
          fc.jsonValue(),
        ),
        (spec) => {
          const { text } = parseObservedPeer({ metadata: { name: "x" }, spec });
          assert.equal(parseObservedPeer(JSON.parse(text)).text, text);
        },
      ),
      runs(200),
    );
  });
});
