/** Other clusters must send to the same incumbent as the cluster's own agents. */
import assert from "node:assert/strict";
import test from "node:test";
import { AGENT_ANNOTATION, ANNOTATIONS, type NodeObject } from "../../../mesh/index.ts";
import { key, type NodeOptions, node, pair, peersOf, planInput } from "../plan.test-kit.ts";
import { planClusters } from "../plan.ts";

function running(year: number, options: NodeOptions): NodeObject {
  const { metadata, ...rest } = node(options);
  const annotations = { ...metadata.annotations, [ANNOTATIONS.lastSeen]: "1", [AGENT_ANNOTATION]: "test 1" };
  return { ...rest, metadata: { ...metadata, annotations, creationTimestamp: `${year}-01-01T00:00:00Z` } };
}

function exportWith(newcomer: Partial<NodeOptions>) {
  const nodes = [
    running(2020, {
      name: "old",
      key: key(1),
      location: "x",
      internal: ["10.0.0.1"],
      wireguardIP: "10.4.0.1/24",
    }),
    running(2023, {
      name: "new",
      key: key(2),
      location: "y",
      internal: ["10.0.1.1"],
      wireguardIP: "10.4.0.2/24",
      pods: ["10.244.2.0/24"],
      ...newcomer,
    }),
  ];
  const networks = ["10.244.0.0/16", "10.4.0.0/24", "10.0.0.0/16"];
  const input = planInput({ a: { networks, nodes }, b: { networks: ["10.9.0.0/16"] } });
  const member = planClusters(input).meshes.get("kilo/mesh")?.members[0];
  return {
    skipped: member?.exported?.skipped.map((each) => `${each.node} ${each.reason}`),
    warnings: member?.warnings.map(({ reason }) => reason),
    peers: JSON.stringify(peersOf(pair(input, "a", "b"))),
  };
}

test("a clone is not exported, wherever it is", () => {
  for (const clone of [{}, { location: "x", wireguardIP: undefined }, { key: `duplicate:${key(1)}` }])
    assert.deepEqual(exportWith({ key: key(1), ...clone }).skipped, ["new DuplicateKey"]);
});

test("the older node keeps a tunnel address and its whole pod CIDR", () => {
  assert.deepEqual(exportWith({ wireguardIP: "10.4.0.1/24" }).skipped, ["new WGIPDuplicate"]);
  const { peers, warnings } = exportWith({ internal: ["10.244.1.5"], pods: ["10.244.1.128/25"] });
  assert.match(peers, /10\.244\.1\.0\/24/);
  assert.doesNotMatch(peers, /10\.244\.1\.(5\/32|128\/25)/);
  assert.deepEqual(warnings, ["DuplicateNetwork", "DuplicateNetwork"]);
});
