/** Peer names must match those of kilo-clustermesh-operator, so that an upgrade finds its Peers. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { peerName } from "./manifest.ts";

describe("the name of a Peer", () => {
  const cases: readonly (readonly [string, string, string, string])[] = [
    ["mesh1", "cluster-a", "node-1", "mesh1--cluster-a--node-1"],
    ["m", "c", "n", "m--c--n"],
    ["mesh0", "cluster0", "node0", "mesh0--cluster0--node0"],
    ["Mesh", "Cluster", "Node", "mesh--cluster--node"],
    ["mesh__name", "c", "n", "mesh--name--c--n"],
    ["m", "c", "n.example.com", "m--c--n.example.com"],
    ["", "", "", ""],
  ];
  for (const [mesh, source, node, expected] of cases) {
    it(`${mesh}, ${source}, ${node} is ${expected}`, () =>
      assert.equal(peerName(mesh, source, node), expected));
  }

  it("is truncated if it is too long, and ends in a digest of the full name", () => {
    const parts = ["a", "b", "c"].map((letter) => letter.repeat(100)) as [string, string, string];
    const digest = createHash("sha256").update(parts.join("--")).digest("hex").slice(0, 16);
    const name = peerName(...parts);
    assert.equal(name, `${parts.join("--").slice(0, 236)}-${digest}`);
    assert.equal(name.length, 253);
    assert.notEqual(name, peerName(parts[0], parts[1], `${"c".repeat(99)}d`));
  });
});
