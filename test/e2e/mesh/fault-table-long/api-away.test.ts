/** The API server is away for ten minutes. Mostly waiting: a suite of its own, to be run beside others. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { generateKeyPair } from "../../../../src/lab/hosts/peers/configuration.ts";
import { applyFault } from "../../../../src/lab/index.ts";
import { eventually, FaultMesh, PEERS, touchedPeers } from "../fault-table/mesh.ts";
import { TABLE } from "../fault-table/table.ts";

const AWAY = 10 * 60_000;

/** Milliseconds. Promised are 5 s for changes made while it was away. */
const APPLIED = 20_000;

/** Ways of all kinds: across, behind NAT, within a place. */
const EVERYWHERE = [
  ["n2", "s1"],
  ["h1", "n2"],
  ["s1", "h1"],
  ["n1", "n2"],
] as const;

describe("a mesh without API server", () => {
  let mesh: FaultMesh;

  before(async () => {
    mesh = await FaultMesh.up();
  });

  after(() => mesh?.down());

  test(TABLE["api-away"].fault, async (t) => {
    const before = await mesh.devices();
    const { publicKey } = generateKeyPair();
    const devices = async () => [...(await mesh.devices())].filter(([node]) => node !== "n2");
    await mesh.judge(t, "api-away", { through: EVERYWHERE, elsewhere: [] }, async () => {
      const heal = await applyFault(mesh.lab, { fault: "cut", host: "api" });
      await sleep(AWAY / 2);
      // An agent that starts while nobody can tell it anything takes up what stands.
      await mesh.host("s1").restartKg();
      await sleep(AWAY / 2);
      await create(mesh, publicKey);
      await mesh.annotate("s1", { "persistent-keepalive": "17" });
      await heal();
      const healed = Date.now();
      await eventually(
        "the new Peer is on every leader",
        async () => (await devices()).every(([, device]) => device.has(publicKey)),
        APPLIED,
      );
      await eventually(
        "the new keepalive is set",
        async () =>
          (await mesh.host("s1").run(["wg", "show", "kilo0", "persistent-keepalive"])).includes("\t17"),
        APPLIED,
      );
      t.diagnostic(`changes applied ${((Date.now() - healed) / 1000).toFixed(1)} s after its return`);
    });
    assert.deepEqual(touchedPeers(before, await mesh.devices()), []);
  });
});

/** By the server's own socket: nobody else reaches it. */
async function create(mesh: FaultMesh, publicKey: string): Promise<void> {
  const metadata = { name: "newcomer" };
  const spec = { publicKey, allowedIPs: ["10.5.0.9/32"] };
  const peer = { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata, spec };
  await mesh.lab.controlPlane.api.expect("POST", PEERS, peer);
}
