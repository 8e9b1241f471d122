/** A ten-minute API server outage. It is a separate suite so that others can run while it waits. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { generateKeyPair } from "../../../../src/lab/hosts/peers/configuration.ts";
import { applyFault } from "../../../../src/lab/index.ts";
import { eventually, FaultMesh, PEERS, resetPeers } from "../fault-table/mesh.ts";
import { TABLE } from "../fault-table/table.ts";

const OUTAGE_MS = 10 * 60_000;

/** Milliseconds. The target for applying changes made during the outage is 5 s. */
const APPLY_TIMEOUT_MS = 20_000;

/** Covers traffic between locations, through NAT, and inside a location. */
const EVERYWHERE = [
  ["n2", "s1"],
  ["h1", "n2"],
  ["s1", "h1"],
  ["n1", "n2"],
] as const;

describe("a mesh during an API server outage", () => {
  let mesh: FaultMesh;

  before(async () => {
    mesh = await FaultMesh.up();
  });

  after(() => mesh?.down());

  test(TABLE["api-away"].fault, async (t) => {
    const before = await mesh.devices();
    const { publicKey } = generateKeyPair();
    const devices = async () => [...(await mesh.devices())].filter(([node]) => node !== "n2");
    await mesh.assertLoss(t, "api-away", { through: EVERYWHERE, elsewhere: [] }, async () => {
      const heal = await applyFault(mesh.lab, { fault: "cut", host: "api" });
      await sleep(OUTAGE_MS / 2);
      // An agent that starts during the outage must keep the existing configuration.
      await mesh.host("s1").restartKg();
      await sleep(OUTAGE_MS / 2);
      await create(mesh, publicKey);
      await mesh.annotate("s1", { "persistent-keepalive": "17" });
      await heal();
      const healed = Date.now();
      await eventually(
        "the new Peer is on every leader",
        async () => (await devices()).every(([, device]) => device.has(publicKey)),
        APPLY_TIMEOUT_MS,
      );
      await eventually(
        "the new keepalive is set",
        async () =>
          (await mesh.host("s1").run(["wg", "show", "kilo0", "persistent-keepalive"])).includes("\t17"),
        APPLY_TIMEOUT_MS,
      );
      t.diagnostic(`changes applied ${((Date.now() - healed) / 1000).toFixed(1)} s after the outage`);
    });
    assert.deepEqual(resetPeers(before, await mesh.devices()), []);
  });
});

/** Uses the lab's local socket, which still works while the API server's host is disconnected. */
async function create(mesh: FaultMesh, publicKey: string): Promise<void> {
  const metadata = { name: "newcomer" };
  const spec = { publicKey, allowedIPs: ["10.5.0.9/32"] };
  const peer = { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata, spec };
  await mesh.lab.controlPlane.api.expect("POST", PEERS, peer);
}
