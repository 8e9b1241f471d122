/** Access lists on Debian's kernel and its WireGuard. The thorough tests, on wireguard-go, are in ../../access. */
import { test } from "node:test";
import { AccessMesh, SERVICE } from "../../access/support.ts";

test("a limited Peer reaches only its Service port", async (t) => {
  const mesh = await AccessMesh.start();
  t.after(() => mesh.network.stop());
  await mesh.addPeer("contractor", [
    `--allow=${SERVICE[0]}:5432/tcp,[${SERVICE[1]}]:5432/tcp`,
    "--expires=8h",
  ]);
  await mesh.assertReaches(["service4", "service6"]);
});
