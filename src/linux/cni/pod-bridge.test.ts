import assert from "node:assert/strict";
import { test } from "node:test";
import { removePodBridge } from "./pod-bridge.ts";

test("fails if the CNI directory cannot be read, because a file in it may refer to the bridge", async () => {
  await assert.rejects(removePodBridge(import.meta.filename), { code: "ENOTDIR" });
});
