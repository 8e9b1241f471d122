/** Failover on kernel WireGuard, with IPIP inside the locations. Emulation is too slow to judge times. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertReplaced, dropForwardedIcmp, REJECT_ALL } from "../../mesh/failover/rejecting-firewall.ts";
import { FailoverMesh, NO_FAILBACK } from "../../mesh/failover/support.ts";

test("a standby replaces a gateway that forwards nothing, and a TCP connection survives", async (t) => {
  const flags = ["--encapsulate=always", NO_FAILBACK];
  const mesh = await FailoverMesh.start({ sizes: { a: 3, b: 1 }, flags });
  t.after(() => mesh.stop());
  assert.match(await mesh.network.sh("a2", "ip -d link show kilo0"), /wireguard/);
  await mesh.dropInvalidPackets();
  await mesh.settle();
  const [near, far] = [mesh.pod("a3"), mesh.pod("b1")];
  assert.ok((await near.prober.connection("open", far.address, 20_000)).ok);

  const heal = await mesh.fault({ fault: "drop-forwarding", host: "a1" });
  await mesh.waitForLeader(["a2", "a3"]);
  await mesh.network.assertReachable("pod-a3 -> pod-b1");
  assert.equal((await near.prober.connection("close", far.address, 20_000)).reason, undefined);
  assert.deepEqual(await mesh.network.leaks(), []);

  await heal();
  await t.test("so does one without ICMP, if the gateway's firewall resets its probes", async () => {
    await dropForwardedIcmp(mesh.lab.nodes);
    await assertReplaced(mesh, REJECT_ALL);
  });
});
