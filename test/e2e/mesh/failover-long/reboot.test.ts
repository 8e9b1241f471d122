import assert from "node:assert/strict";
import { test } from "node:test";
import { FailoverMesh } from "../failover/support.ts";

test("a gateway that lost power rejoins the mesh", async (t) => {
  const mesh = await FailoverMesh.start({ sizes: { a: 2, b: 1 } });
  t.after(() => mesh.stop());
  const powerOn = await mesh.fault({ fault: "power-off", host: "a1" });
  assert.equal(mesh.lab.host("a1").alive, false);
  await powerOn();
  await mesh.network.assertReachable();
});
