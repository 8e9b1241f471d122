/** The agent of 36eba79 knows nothing of gateways, and must remove their state after a rollback. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { release } from "../../release/compatibility/released.ts";
import { FailoverMesh } from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

const RELEASED = release("36eba79");

test("a rollback leaves no probe address, rule or set on a leader or a standby", async (t) => {
  const mesh = await FailoverMesh.start({ sizes: { a: 2, b: 2 } });
  t.after(() => mesh.stop());
  await mesh.settle();
  const hosts = ["a1", "a2"].map((name) => mesh.lab.host(name));
  const leftovers = async (name: string) => {
    const state = await mesh.network.sh(name, "ip address show kilo0; ip rule; nft list table inet kilomesh");
    return [...new Set(state.match(/scope host|lookup 11(09|10)|gateway_hops|transit/g))];
  };
  for (const { name } of hosts) assert.ok((await leftovers(name)).includes("lookup 1109"));

  // Stopped together, so that neither sees the other's rollback and cleans up after itself.
  await Promise.all(hosts.map((host) => host.stopKg()));
  for (const host of hosts) await host.startKg({ ...host.kgOptions, command: [`${RELEASED}/bin/kg`] });
  await eventually(async () => {
    for (const { name } of hosts) assert.deepEqual(await leftovers(name), [], name);
    assert.doesNotMatch(await mesh.network.sh("a2", "ip link show kilo0"), /[<,]UP[,>]/);
  });
  await mesh.settle();
  await mesh.network.assertReachable();
  assert.deepEqual(await mesh.network.leaks(), []);
});
