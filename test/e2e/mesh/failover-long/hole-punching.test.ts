/** Both locations are behind NAT, so each pair of gateways punches its own hole. A third node reports them. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { assertFailover, FailoverMesh, GATEWAY_FAULTS, NO_FAILBACK } from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

it("replaces a dead gateway between two NATs", async (t) => {
  const mesh = await FailoverMesh.start({
    sizes: { a: 2, b: 2, c: 1 },
    nat: ["a", "b"],
    flags: [NO_FAILBACK],
  });
  t.after(() => mesh.stop());
  await eventually(async () => {
    for (const node of ["a2", "b2"])
      assert.match(await mesh.network.page(node, "/metrics"), /standby_tunnels\{state="unanswered"\} 0/);
  }, 60_000);
  await assertFailover(mesh, GATEWAY_FAULTS["dead machine"]);
  assert.deepEqual(await mesh.network.leaks(), []);
});
