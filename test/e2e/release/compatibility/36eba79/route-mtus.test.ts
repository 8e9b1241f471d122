/** The agent of 36eba79 ignores the MTU of its routes, so the manual has a command that clears them. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { eventually, Network } from "../../../mesh/networks/support.ts";
import { release } from "../released.ts";

const RELEASED = release("36eba79");

const SCENARIO = `
name: rollback with route MTUs
ends: [pods]
podFamilies: [IPv4, IPv6]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.1 }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 203.0.113.1 }] }
  - { name: c, lan: 10.0.3.0/24, hosts: [{ name: c1, public: 203.0.113.9 }] }
`;

test("the documented command clears route MTUs after a rollback", async (t) => {
  const command =
    /^for family in .*$/m.exec(readFileSync("docs/start/upgrade.md", "utf8"))?.[0] ?? assert.fail();
  const network = await Network.start(SCENARIO);
  t.after(() => network.stop());
  await network.assertReachable();
  const a1 = network.lab.host("a1");
  const routes = () => network.sh("a1", "ip route show table all proto 171");
  await network.sh("a1", "ip route add 203.0.113.1 $(ip route show default | cut -d' ' -f2-) mtu 1400");
  await eventually(async () => assert.match(await routes(), /mtu lock 1320/));

  await a1.stopKg();
  await a1.startKg({ ...a1.kgOptions, command: [`${RELEASED}/bin/kg`] });
  await eventually(async () => assert.doesNotMatch(await routes(), /^10\.4\.0\.\d+ /m));
  assert.match(await routes(), /mtu 1320/);

  await network.sh("a1", `ip route del 203.0.113.1; ${command}`);
  assert.doesNotMatch(await routes(), /mtu/);
  await network.assertReachable("pod-a1 -> * over IPv4");
  assert.doesNotMatch(await routes(), /mtu/);
});
