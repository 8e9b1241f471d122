import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parsePrefix } from "../../../ip/index.ts";
import { entry, node } from "../plan.test-kit.ts";
import { isIdentityMismatch, mayMatchEntry } from "./identity.ts";

describe("matching a cluster to an entry", () => {
  const clusterEntry = entry("a", ["10.1.0.0/16", "fd00:1::/48"]);
  const cases: Record<string, [readonly (readonly string[])[], boolean]> = {
    "accepts a cluster whose nodes are in the entry's networks": [[["10.1.1.0/24"], ["10.1.2.0/24"]], true],
    "accepts a cluster in which only one node is, as during a migration": [
      [["10.9.1.0/24"], ["10.1.2.0/24"]],
      true,
    ],
    "accepts a match in the second address family": [[["10.9.1.0/24", "fd00:1:0:1::/64"]], true],
    "accepts a cluster whose nodes have no pod CIDR yet": [[[]], true],
    "rejects a cluster whose pod CIDRs are all in other networks": [[["10.2.1.0/24"], []], false],
  };
  for (const [what, [pods, expected]] of Object.entries(cases)) {
    it(what, () => {
      const nodes = pods.map((texts, i) => node({ name: `n${i}`, pods: texts }));
      assert.equal(mayMatchEntry(clusterEntry, nodes), expected);
    });
  }

  it("reports a mismatch while a cluster has nodes, but none in the entry's networks", () => {
    const nodes = (...pods: string[][]) => pods.map((texts, i) => node({ name: `n${i}`, pods: texts }));
    const networks = clusterEntry.allowedNetworks.flatMap((text) => parsePrefix(text) ?? []);
    assert.equal(isIdentityMismatch(networks, nodes([], [])), true);
    assert.equal(isIdentityMismatch(networks, nodes(["10.2.1.0/24"], [])), true);
    assert.equal(isIdentityMismatch(networks, nodes([], ["10.1.2.0/24"])), false);
    assert.equal(isIdentityMismatch(networks, []), false);
  });
});
