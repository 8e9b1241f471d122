/** Checks only the demo's choice of driver. mesh.test.ts checks all paths of the same mesh. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RunningDemo } from "../../mesh/lab/running-demo.ts";

test("the demo uses kernel WireGuard when it is available", async () => {
  const demo = new RunningDemo("--once");
  await demo.prints(/^Using the kernel's WireGuard\.$/m);
  demo.process.kill("SIGINT");
  assert.equal(await demo.end(), 130, demo.output);
});
