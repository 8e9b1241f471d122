/** Release 36eba79 sends packets on an IPv6 network without encapsulation, and cannot receive VXLAN. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CURRENT, release } from "../../release/compatibility/released.ts";
import { eventually, Network } from "../networks/support.ts";

const RELEASED = release("36eba79");

const SCENARIO = `
name: rollout on IPv6
podFamilies: [IPv6]
kg: [--encapsulate=always]
places:
  - name: a
    lan6: fd00:1::/64
    hosts: [{ name: a1, public6: "2001:db8::1" }, { name: a2, public6: "2001:db8::2" }]
  - { name: b, lan6: "fd00:2::/64", hosts: [{ name: b1, public6: "2001:db8::3" }] }
`;

test("neighbours use VXLAN only while both can receive it", async (t) => {
  const network = await Network.start(SCENARIO);
  t.after(() => network.stop());
  const a2 = network.lab.host("a2");
  const runOnA2 = async (version: string) => {
    await a2.stopKg();
    await a2.startKg({ ...a2.kgOptions, command: [`${version}/bin/kg`] });
  };
  const assertConnected = async ({ vxlan }: { vxlan: boolean }) => {
    for (const node of ["a1", "a2"])
      await eventually(async () =>
        assert.equal(/encap ip6/.test(await network.sh(node, "ip -6 route")), vxlan),
      );
    await network.assertReachable();
  };
  await assertConnected({ vxlan: true });

  await runOnA2(RELEASED);
  await assertConnected({ vxlan: false });

  await network.sh(
    "a2",
    "ip link delete kilo-vxlan; ip link add name other up type vxlan id 5 local :: dstport 4790",
  );
  await runOnA2(CURRENT);
  await eventually(() => assert.match(network.log("a2"), /UDP port 4790 is in use/));
  await assertConnected({ vxlan: false });

  await network.sh("a2", "ip link delete other");
  await runOnA2(CURRENT);
  await assertConnected({ vxlan: true });
  assert.deepEqual(await network.leaks(), []);
});
