import assert from "node:assert/strict";
import test from "node:test";
import { K1, NOW, node, twoLocations, versionWithLevel } from "../fixtures.test-kit.ts";
import { AGENT_LEVEL, agentLevel } from "./agent-info.ts";
import { meshLevel, meshMode } from "./mode.ts";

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

test("the mesh has the level of its oldest agent", () => {
  const version = versionWithLevel("1.0.0");
  const current = node({ name: "a", key: K1, version });
  const broken = node({ name: "b", key: K1, version: `${version}+no-tunnel` });
  const newer = node({ name: "c", key: K1, version: "9.0.0+level99" });
  const older = node({ name: "d", key: K1, version: "0.1.0" });
  const kilo = node({ name: "e", key: K1, kilo: true });
  assert.deepEqual([current, broken, newer, older, kilo].map(agentLevel), [
    AGENT_LEVEL,
    AGENT_LEVEL,
    99,
    1,
    0,
  ]);
  assert.equal(meshLevel([current, broken, newer, node({ name: "no key", kilo: true })]), AGENT_LEVEL);
  assert.equal(meshLevel([current, older]), 1);
  assert.equal(meshLevel([current, older, kilo]), 0);
});
