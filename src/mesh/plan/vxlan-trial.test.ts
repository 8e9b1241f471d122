import assert from "node:assert/strict";
import { test } from "node:test";
import { key, node } from "../fixtures.test-kit.ts";
import { startsVxlanTrial } from "./vxlan-trial.ts";

test("a leftover Node of Kilo does not keep a new node from the VXLAN link that its location uses", () => {
  const joining = node({ name: "new", location: "A" });
  const leftover = node({ name: "dead", location: "A", key: key(1), kilo: true });
  const current = node({ name: "live", location: "A", key: key(2), version: "1.0.0+level3+vxlan-probes" });
  assert.equal(startsVxlanTrial(joining, [joining, leftover], "region"), true);
  assert.equal(startsVxlanTrial(joining, [joining, leftover, current], "region"), false);
  assert.equal(startsVxlanTrial(joining, [joining], "region"), false);
});

test("a neighbour that has no use for VXLAN does not end the trial for new nodes", () => {
  const joining = node({ name: "new", location: "A" });
  const version = "1.0.0+level3+no-vxlan+vxlan-probes+vxlan-trial";
  const onTrial = node({ name: "trying", location: "A", key: key(1), version });
  const ipv4Only = node({ name: "other", location: "A", key: key(2), version: "1.0.0+level3" });
  assert.equal(startsVxlanTrial(joining, [joining, onTrial, ipv4Only], "region"), true);
});
