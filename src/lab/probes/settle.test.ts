import assert from "node:assert/strict";
import { test } from "node:test";
import { waitUntilSettled } from "./settle.ts";

test("a mesh without nodes does not count as settled", () =>
  assert.rejects(waitUntilSettled([], { leaders: ["north-1"] }), { code: "missing" }));
