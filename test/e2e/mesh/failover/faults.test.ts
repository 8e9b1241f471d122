/** The main faults, one after another in one mesh. ../failover-long has the others. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { assertFailover, FailoverMesh, GATEWAY_FAULTS, NO_FAILBACK } from "./support.ts";

describe("a standby takes over, and TCP connections survive kube-proxy's rule against invalid packets", () => {
  let mesh: FailoverMesh;
  before(async () => {
    mesh = await FailoverMesh.start({ sizes: { a: 4, b: 2 }, flags: [NO_FAILBACK] });
    await mesh.dropInvalidPackets();
  });
  after(() => mesh?.stop());

  for (const name of [
    "cut uplink",
    "cut LAN link",
    "firewall that drops forwarding",
    "hung wireguard-go",
  ] as const) {
    test(name, async () => {
      const heal = await assertFailover(mesh, GATEWAY_FAULTS[name]);
      await heal();
    });
  }

  test("dead machine, while the API server is down", async () => {
    await mesh.settle();
    await mesh.fault({ fault: "api-away" });
    await assertFailover(mesh, GATEWAY_FAULTS["dead machine"]);
  });

  test("nothing left a location unencrypted", async () => {
    assert.deepEqual(await mesh.network.leaks(), []);
  });
});
