import assert from "node:assert/strict";
import { test } from "node:test";
import { SESSION_SECONDS, sessionLives } from "./device.ts";

const NOW = 1_700_000_000;

test("a session is alive for 180 s after its handshake", () => {
  assert.equal(SESSION_SECONDS, 180);
  assert.equal(sessionLives(NOW, NOW), true);
  assert.equal(sessionLives(NOW - 179, NOW), true);
  assert.equal(sessionLives(NOW - 180, NOW), false);
});

test("no session is alive without a handshake", () => {
  for (const now of [NOW, 100, 0]) assert.equal(sessionLives(0, now), false);
});

test("a handshake in the future counts only within one session lifetime", () => {
  assert.equal(sessionLives(NOW + 179, NOW), true);
  assert.equal(sessionLives(NOW + 180, NOW), false);
  assert.equal(sessionLives(NOW + 3600, NOW), false);
});
