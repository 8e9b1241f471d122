/** The demo as people run it, on a kernel that has WireGuard. Its mesh is that of mesh.test.ts, which looks at all paths. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RunningDemo } from "../../mesh/lab/running-demo.ts";

test("the demo takes the kernel's WireGuard", async () => {
  const demo = new RunningDemo("--once");
  await demo.prints(/^WireGuard is the kernel's\.$/m);
  demo.process.kill("SIGINT");
  assert.equal(await demo.end(), 130, demo.output);
});
