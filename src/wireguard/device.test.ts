import assert from "node:assert/strict";
import { test } from "node:test";
import { isSessionAlive, SESSION_SECONDS } from "./device.ts";

const NOW = 1_700_000_000;

test("a session is alive for 180 s after its handshake", () => {
  assert.equal(SESSION_SECONDS, 180);
  assert.equal(isSessionAlive(NOW, NOW), true);
  assert.equal(isSessionAlive(NOW - 179, NOW), true);
  assert.equal(isSessionAlive(NOW - 180, NOW), false);
});

test("no session is alive without a handshake", () => {
  for (const now of [NOW, 100, 0]) assert.equal(isSessionAlive(0, now), false);
});

test("a handshake in the future counts only within one session lifetime", () => {
  assert.equal(isSessionAlive(NOW + 179, NOW), true);
  assert.equal(isSessionAlive(NOW + 180, NOW), false);
  assert.equal(isSessionAlive(NOW + 3600, NOW), false);
});
