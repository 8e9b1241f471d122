/** Access lists on Debian's kernel and its WireGuard. The thorough tests, on wireguard-go, are in ../../access. */
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { AccessMesh, SERVICE } from "../../access/support.ts";

test("a limited Peer reaches only its Service port", async (t) => {
  // kgctl reaches the lab over loopback, which is down in this suite's new network namespace.
  execFileSync("ip", ["link", "set", "lo", "up"]);
  const mesh = await AccessMesh.start();
  t.after(() => mesh.network.stop());
  await mesh.addPeer("contractor", [
    `--allow=${SERVICE[0]}:5432/tcp,[${SERVICE[1]}]:5432/tcp`,
    "--expires=8h",
  ]);
  await mesh.assertReaches(["service4", "service6"]);
});
