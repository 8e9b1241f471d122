import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { NOW, planInput, twoLocations, versionWithLevel } from "../fixtures.test-kit.ts";
import type { NodeObject } from "../objects.ts";
import { finish } from "../steps.ts";
import { readMesh } from "./mesh.ts";
import { checkInPatch, withAnnotations } from "./own-annotations.ts";
import { vouchTag } from "./vouching.ts";

/** a1 is stale, and a2 vouches for it. */
function read({ voucherAge = 0, otherLevel = 3 }) {
  const [a1, a2, b1] = twoLocations() as [NodeObject, NodeObject, NodeObject];
  const checkIn = (node: NodeObject, age: number, version: string) =>
    withAnnotations(node, checkInPatch({ now: NOW - age, version }));
  const version = versionWithLevel("1.0", 3);
  const nodes = [
    checkIn(a1, 100, version),
    checkIn(a2, voucherAge, `${version}+vouchother.${vouchTag(a1)}`),
    checkIn(b1, 0, versionWithLevel("1.0", otherLevel)),
  ];
  const { readyNodes, problems } = finish(readMesh(planInput("b1", { nodes })));
  const reasons = problems.filter(({ object }) => object.name === "a1").map(({ reason }) => reason);
  return [readyNodes.some(({ name }) => name === "a1"), reasons];
}

describe("a stale node that a neighbour vouches for", () => {
  it("stays in the mesh, and is reported as late", () => {
    assert.deepEqual(read({}), [true, ["node-late"]]);
  });

  it("leaves when the neighbour is stale too", () => {
    assert.deepEqual(read({ voucherAge: 60 }), [false, ["node-stale"]]);
  });

  it("leaves while any agent lacks failover", () => {
    assert.deepEqual(read({ otherLevel: 2 }), [false, ["node-stale"]]);
  });
});
