import assert from "node:assert/strict";
import test from "node:test";
import { twoLocations } from "../fixtures.test-kit.ts";
import { topologyOf } from "./topology.test-kit.ts";

test("a node with broken WireGuard leads only if all members have it broken, or in a mixed mesh", () => {
  const version = "test+no-tunnel";
  const leader = (overrides: Parameters<typeof twoLocations>[0]) =>
    topologyOf({ nodes: twoLocations(overrides), hostname: "b1" }).segments[0]?.leader.name;
  assert.deepEqual(
    [leader({}), leader({ a1: { version } }), leader({ a1: { version, annotations: { leader: "" } } })],
    ["a1", "a2", "a2"],
  );
  assert.equal(leader({ a1: { version }, a2: { version } }), "a1");
  assert.equal(leader({ a1: { version }, b1: { kilo: true } }), "a1");
});
