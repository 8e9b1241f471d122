/** Release 36eba79 sends packets on an IPv6 network without encapsulation, and cannot receive VXLAN. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntilSettled } from "../../../../src/lab/index.ts";
import { assertNoLoss, CURRENT, release } from "../../release/compatibility/released.ts";
import { eventually, Network } from "../networks/support.ts";

const RELEASED = release("36eba79");

const NODES = ["a1", "a2", "b1"];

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
  const runOnA2 = (version: string) => rollOut(network, version, ["a2"]);
  const assertConnected = async ({ vxlan }: { vxlan: boolean }) => {
    await eventually(async () => assert.deepEqual(await usesVxlan(network), [vxlan, vxlan]));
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

/** Runs the agent of one version on each of the nodes in turn. */
async function rollOut(network: Network, version: string, nodes: readonly string[]): Promise<void> {
  for (const host of nodes.map((name) => network.lab.host(name))) {
    await host.stopKg();
    await host.startKg({ ...host.kgOptions, command: [`${version}/bin/kg`] });
    await eventually(async () => assert.match(await network.page(host.name, "/readyz"), /^ok/));
  }
}

/** Whether each node of location `a` sends its pods' traffic over VXLAN. */
async function usesVxlan(network: Network): Promise<boolean[]> {
  const routes = await Promise.all(["a1", "a2"].map((node) => network.sh(node, "ip -6 route")));
  return routes.map((text) => /encap ip6/.test(text));
}

test("an upgrade loses no packet while one node's port is closed, and moves to VXLAN when it opens", async (t) => {
  const network = await Network.start(SCENARIO);
  t.after(() => network.stop());
  await waitUntilSettled(network.lab.nodes);
  await rollOut(network, RELEASED, NODES);
  await network.sh(
    "a2",
    `nft 'add table inet closed; add chain inet closed input { type filter hook input priority -1; }
      add rule inet closed input udp dport 4790 drop'`,
  );
  await eventually(async () => assert.deepEqual(await usesVxlan(network), [false, false]));
  await network.assertReachable();

  await assertNoLoss(network.lab, async () => {
    await rollOut(network, CURRENT, NODES);
    for (const node of ["a1", "a2"])
      await eventually(() => assert.match(network.log(node), /vxlan-unanswered.*UDP port 4790/));
    await rollOut(network, CURRENT, ["a1", "a2"]);
    // Longer than the path checks take to report a path.
    await sleep(35_000);
  });
  await network.assertReachable();
  assert.deepEqual(await usesVxlan(network), [false, false]);
  for (const node of ["a1", "a2"])
    assert.doesNotMatch(await network.page(node, "/metrics"), /^kilomesh_broken_paths.* [1-9]/m);

  await network.sh("a2", "nft delete table inet closed");
  await eventually(async () => assert.deepEqual(await usesVxlan(network), [true, true]));
  await network.assertReachable();
  assert.deepEqual(await network.leaks(), []);
});

test("an upgrade from 6704dade stays on VXLAN, and loses no packet", async (t) => {
  const network = await Network.start(SCENARIO);
  t.after(() => network.stop());
  await waitUntilSettled(network.lab.nodes);
  await rollOut(network, release("6704dade"), NODES);
  await network.assertReachable();
  await assertNoLoss(network.lab, async () => {
    for (const node of NODES) {
      await rollOut(network, CURRENT, [node]);
      assert.deepEqual(await usesVxlan(network), [true, true]);
    }
  });
  assert.deepEqual(await network.leaks(), []);
});
