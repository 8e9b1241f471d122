import assert from "node:assert/strict";
import test from "node:test";
import { f3, K1, NOW, node } from "../fixtures.test-kit.ts";
import { meshMode } from "./mode.ts";

test("whose mesh: one node with a key and without our agent's mark makes it Kilo's, ready or not", () => {
  assert.equal(meshMode([]), "kilomesh");
  assert.equal(meshMode(f3()), "kilomesh");
  assert.equal(meshMode([...f3(), node({ name: "no key" })]), "kilomesh");
  assert.equal(meshMode([...f3(), node({ name: "k", key: K1, kilo: true, lastSeen: NOW - 86_400 })]), "kilo");
});

test("whose mesh: a roll-back to Kilo undoes the mark, because it writes last-seen alone", () => {
  const [first, ...others] = f3();
  assert.ok(first);
  const annotations = { ...first.metadata.annotations, "kilo.squat.ai/last-seen": String(NOW + 30) };
  assert.equal(meshMode([{ ...first, metadata: { ...first.metadata, annotations } }, ...others]), "kilo");
});
