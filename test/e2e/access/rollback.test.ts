/** Agents that cannot enforce a list must not let a limited Peer in. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { waitUntilReady } from "../../../src/lab/index.ts";
import { eventually } from "../mesh/networks/support.ts";
import { release } from "../release/compatibility/released.ts";
import { AccessMesh, SERVICE } from "./support.ts";

describe("a limited Peer whose gateway is rolled back", () => {
  let mesh: AccessMesh;
  before(async () => {
    mesh = await AccessMesh.start();
    await mesh.addPeer("contractor", [`--allow=${SERVICE[0]}:5432/tcp`]);
  });
  after(() => mesh?.network.stop());

  const hasPeer = async () =>
    (await mesh.network.sh("a1", "wg show kilo0 allowed-ips")).includes("10.5.0.1/32");

  for (const commit of ["6704dade", "36eba79"] as const) {
    test(`reaches nothing through the agent of ${commit}`, async () => {
      const a1 = mesh.lab.host("a1");
      const { kgOptions } = a1;
      await mesh.assertReaches(["service4"]);
      await a1.stopKg();
      const flags = kgOptions.flags?.filter((flag) => !flag.startsWith("--failover"));
      await a1.startKg({ ...kgOptions, flags, command: [`${release(commit)}/bin/kg`] });
      await waitUntilReady(a1);
      await eventually(async () => assert.equal(await hasPeer(), false));
      await mesh.assertReaches([]);
      assert.doesNotMatch(await mesh.network.sh("a1", "nft list table inet kilomesh"), /access_/);
      await a1.stopKg();
      await a1.startKg(kgOptions);
      await waitUntilReady(a1);
    });
  }

  test("is not left on the device for Kilo's agent", async () => {
    const a1 = mesh.lab.host("a1");
    await mesh.assertReaches(["service4"]);
    await a1.stopKg();
    await a1.run([`${process.cwd()}/bin/kg`, "clean-up", "--for-kilo", "--hostname=a1"]);
    assert.equal(await hasPeer(), false);
    assert.match(await mesh.network.sh("a1", "wg show kilo0 endpoints"), /203\.0\.113\.21/);
  });
});
