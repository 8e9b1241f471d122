/** Includes the node validation cases of kilo-clustermesh-operator. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { NodeObject } from "../../../mesh/index.ts";
import type { ExportSummary } from "../model.ts";
import { key, type NodeOptions, node, pair, peersOf, planInput } from "../plan.test-kit.ts";
import { planClusters } from "../plan.ts";

const NETWORKS = ["10.244.0.0/16", "10.4.0.0/24"];

const VALID: NodeOptions = {
  name: "node-1",
  key: key(1),
  pods: ["10.244.1.0/24"],
  wireguardIP: "10.4.0.1/32",
  annotations: { "force-endpoint": "203.0.113.1:51820" },
};

function exportOf(nodes: readonly NodeObject[], strictNetworks = false): ExportSummary {
  const plan = planClusters(
    planInput({ a: { networks: NETWORKS, nodes }, b: { networks: ["10.9.0.0/16"] } }, { strictNetworks }),
  );
  const exported = plan.meshes.get("kilo/mesh")?.members[0]?.exported;
  assert.ok(exported, plan.meshes.get("kilo/mesh")?.blocked?.message);
  return exported;
}

function skipped(
  ...nodes: readonly NodeObject[]
): (readonly [node: string, reason: string, transient: boolean])[] {
  return exportOf(nodes).skipped.map((each) => [each.node, each.reason, each.transient] as const);
}

describe("a node is exported", () => {
  const cases: Readonly<Record<string, Partial<NodeOptions>>> = {
    "with all annotations": {},
    "with the subnet's prefix length on its tunnel address": { wireguardIP: "10.4.0.1/24" },
    "without an endpoint": { annotations: {} },
    "with an ExternalIP only": { annotations: {}, external: ["203.0.113.5"] },
  };
  for (const [name, change] of Object.entries(cases)) {
    it(name, () => assert.deepEqual(skipped(node({ ...VALID, ...change })), []));
  }
});

describe("a node is skipped", () => {
  const cases: Readonly<Record<string, readonly [Partial<NodeOptions>, reason: string, transient: boolean]>> =
    {
      "without a pod CIDR": [{ pods: [] }, "NodeNoPodCIDR", true],
      "with a pod CIDR outside of the allowed networks": [
        { pods: ["192.168.1.0/24"] },
        "NodePodCIDROutOfRange",
        false,
      ],
      "without a tunnel address": [{ wireguardIP: undefined }, "NodeNoWireguardIP", true],
      "with an empty tunnel address": [{ wireguardIP: "" }, "NodeNoWireguardIP", true],
      "with a malformed tunnel address": [{ wireguardIP: "not-a-cidr" }, "WGIPInvalid", false],
      "with a /32 tunnel address outside the allowed networks": [
        { wireguardIP: "10.5.0.1/32" },
        "WGIPOutOfRange",
        false,
      ],
      "with a /16 tunnel address outside the allowed networks": [
        { wireguardIP: "10.5.0.1/16" },
        "WGIPOutOfRange",
        false,
      ],
      "without a key": [{ key: undefined }, "NodeNoPublicKey", true],
      "with an empty key": [{ key: "" }, "NodeNoPublicKey", true],
      "with an invalid key": [{ key: "bm90IGEga2V5" }, "NodePublicKeyInvalid", false],
      "with a malformed clustermesh-endpoint": [
        { annotations: { "clustermesh-endpoint": "nonsense", "force-endpoint": "203.0.113.1:51820" } },
        "NodeEndpointInvalid",
        false,
      ],
      "with a malformed force-endpoint": [
        { annotations: { "force-endpoint": "no-port-here" } },
        "NodeEndpointInvalid",
        false,
      ],
      "with an invalid DNS name as its endpoint": [
        { annotations: { "clustermesh-endpoint": "under_score.example:51820" } },
        "NodeEndpointInvalid",
        false,
      ],
    };
  for (const [name, [change, reason, transient]] of Object.entries(cases)) {
    it(name, () => assert.deepEqual(skipped(node({ ...VALID, ...change })), [["node-1", reason, transient]]));
  }

  it("for the first failed check: pod CIDR, tunnel address, key, then endpoint", () => {
    const bad = {
      ...VALID,
      annotations: { "force-endpoint": "x" },
      key: undefined,
      wireguardIP: undefined,
      pods: [],
    };
    const reasons = [
      bad,
      { ...bad, pods: VALID.pods },
      { ...bad, pods: VALID.pods, wireguardIP: VALID.wireguardIP },
    ];
    assert.deepEqual(
      reasons.map((options) => skipped(node(options))[0]?.[1]),
      ["NodeNoPodCIDR", "NodeNoWireguardIP", "NodeNoPublicKey"],
    );
  });
});

describe("two nodes with one tunnel address", () => {
  const second = { ...VALID, name: "node-2", key: key(2), pods: ["10.244.2.0/24"] };

  it("are detected regardless of prefix length, and the first by name keeps the address", () => {
    const nodes = [node({ ...second, wireguardIP: "10.4.0.1/16" }), node(VALID)];
    assert.deepEqual(skipped(...nodes), [["node-2", "WGIPDuplicate", false]]);
  });

  it("leave the address to the live node, because Kilo reassigns the address of a dead one", () => {
    const clusters = {
      a: {
        networks: NETWORKS,
        nodes: [node(VALID), node({ ...second, wireguardIP: "10.4.0.1/32" })],
        stale: new Set(["node-1"]),
      },
      b: { networks: ["10.9.0.0/16"] },
    };
    assert.deepEqual(
      peersOf(pair(planInput(clusters), "a", "b")).map(({ name }) => name),
      ["mesh--a--node-2"],
    );
  });

  it("are not reported if the addresses differ or one is invalid", () => {
    assert.deepEqual(skipped(node(VALID), node({ ...second, wireguardIP: "10.4.0.2/32" })), []);
    assert.deepEqual(skipped(node(VALID), node({ ...second, wireguardIP: "10.4.0.1" })), [
      ["node-2", "WGIPInvalid", false],
    ]);
  });
});

describe("pod CIDRs and keys", () => {
  it("exports both pod CIDRs, but drops a second one that is outside the allowed networks", () => {
    const carried = (second: string, networks: readonly string[]) => {
      const nodes = [node({ ...VALID, pods: ["10.244.1.0/24", second] })];
      return peersOf(
        pair(planInput({ a: { networks, nodes }, b: { networks: ["10.9.0.0/16"] } }), "a", "b"),
      )[0]?.allowedIPs;
    };
    assert.deepEqual(carried("fd00:1::/64", [...NETWORKS, "fd00::/16"]), [
      "10.244.1.0/24",
      "10.4.0.1/32",
      "fd00:1::/64",
    ]);
    assert.deepEqual(carried("fd01:1::/64", [...NETWORKS, "fd00::/16"]), [
      "10.244.1.0/24",
      "10.4.0.1/32",
      "fd00::/16",
    ]);
  });

  for (const pods of [
    ["10.244.1.0/24", "fd00:1::/64"],
    ["fd00:1::/64", "10.244.1.0/24"],
  ]) {
    it(`exports IPv4 and reports the rest if only IPv4 is listed for ${pods}`, () => {
      const a = { networks: NETWORKS, nodes: [node({ ...VALID, pods })] };
      const input = planInput({ a, b: { networks: ["10.9.0.0/16"] } });
      assert.deepEqual(peersOf(pair(input, "a", "b"))[0]?.allowedIPs, ["10.244.1.0/24", "10.4.0.1/32"]);
      assert.match(
        JSON.stringify(planClusters(input).meshes.get("kilo/mesh")?.members[0]?.warnings),
        /NodePodCIDROutOfRange.*fd00:1::\/64.*other clusters reach its pods only over IPv4/,
      );
    });
  }

  it("gives a duplicate key to the first node by name", () => {
    const second = node({ ...VALID, name: "node-2", pods: ["10.244.2.0/24"], wireguardIP: "10.4.0.2/32" });
    assert.deepEqual(skipped(second, node(VALID)), [["node-2", "DuplicateKey", false]]);
  });
});
