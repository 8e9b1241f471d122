import assert from "node:assert/strict";
import { test } from "node:test";
import { key, node } from "../fixtures.test-kit.ts";
import { startingVxlanTrials } from "./vxlan-trial.ts";

test("a leftover Node of Kilo does not keep a new node from the VXLAN link that its location uses", () => {
  const joining = node({ name: "new", location: "A" });
  const leftover = node({ name: "dead", location: "A", key: key(1), kilo: true });
  const current = node({ name: "live", location: "A", key: key(2), version: "1.0.0+level3+vxlan-probes" });
  assert.equal(startingVxlanTrials(joining, [joining, leftover], "region").forIPv6, true);
  assert.equal(startingVxlanTrials(joining, [joining, leftover, current], "region").forIPv6, false);
  assert.equal(startingVxlanTrials(joining, [joining], "region").forIPv6, false);
});

test("a neighbour that has no use for VXLAN does not end the trial for new nodes", () => {
  const joining = node({ name: "new", location: "A" });
  const version = "1.0.0+level3+no-vxlan+vxlan-probes+vxlan-trial";
  const onTrial = node({ name: "trying", location: "A", key: key(1), version });
  const ipv4Only = node({ name: "other", location: "A", key: key(2), version: "1.0.0+level3" });
  assert.equal(startingVxlanTrials(joining, [joining, onTrial, ipv4Only], "region").forIPv6, true);
});

test("--vxlan is on trial on a node that ran without it, and on a new node whose location does", () => {
  const keyed = (name: string, suffix: string) =>
    node({ name, location: "A", key: key(name.length), version: `1.0.0+level3${suffix}` });
  const [without, active] = [keyed("without", ""), keyed("active", "+vxlan-probes+vxlan-all-active")];
  const joining = node({ name: "new", location: "A" });
  const isOnTrial = (own: typeof joining, ...others: (typeof joining)[]) =>
    startingVxlanTrials(own, [own, ...others], "region").forAll;
  assert.deepEqual([isOnTrial(without, active), isOnTrial(active, without)], [true, false]);
  assert.deepEqual(
    [isOnTrial(joining), isOnTrial(joining, without), isOnTrial(joining, without, active)],
    [false, true, false],
  );
});
