import assert from "node:assert/strict";
import test from "node:test";
import { K1, NOW, node, twoLocations } from "../fixtures.test-kit.ts";
import { meshMode } from "./mode.ts";

test("one node with a key but no agent annotation selects mode kilo, even if it is stale", () => {
  assert.equal(meshMode([]), "kilomesh");
  assert.equal(meshMode(twoLocations()), "kilomesh");
  assert.equal(meshMode([...twoLocations(), node({ name: "no key" })]), "kilomesh");
  assert.equal(
    meshMode([...twoLocations(), node({ name: "k", key: K1, kilo: true, lastSeen: NOW - 86_400 })]),
    "kilo",
  );
});

test("a rollback to Kilo invalidates the agent annotation by updating only last-seen", () => {
  const [first, ...others] = twoLocations();
  assert.ok(first);
  const annotations = { ...first.metadata.annotations, "kilo.squat.ai/last-seen": String(NOW + 30) };
  assert.equal(meshMode([{ ...first, metadata: { ...first.metadata, annotations } }, ...others]), "kilo");
});
