/** `--vxlan` on networks that carry only the nodes' own addresses, as those of clouds do. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntilSettled } from "../../../../src/lab/index.ts";
import { doctor } from "../../kgctl/doctor-support.ts";
import { assertNoLoss } from "../../release/compatibility/released.ts";
import { eventually, Network } from "./support.ts";

const scenario = (flags: string) => `
name: VXLAN
kg: [--encapsulate=never, ${flags}]
places:
  - name: a
    lan: 10.1.0.0/24
    nat: { address: 203.0.113.10 }
    hosts: [{ name: a1, public: 203.0.113.11 }, { name: a2 }]
  - { name: b, lan: 10.2.0.0/24, hosts: [{ name: b1, public: 203.0.113.21 }] }
`;

const LOCATION = ["a1", "a2"];

async function usesVxlan(network: Network): Promise<boolean[]> {
  const routes = await Promise.all(LOCATION.map((node) => network.sh(node, "ip route")));
  return routes.map((text) => /encap ip /.test(text));
}

test("a new mesh works at once where the network drops pod addresses", async (t) => {
  const network = await Network.start(scenario("--vxlan"), async (starting) => {
    const rules = "ip saddr 10.244.0.0/16 drop; ip daddr 10.244.0.0/16 drop; ip protocol 4 drop";
    for (const node of LOCATION) {
      const link = (await starting.sh(node, "ip -o address show to 10.1.0.0/24")).split(/\s+/)[1];
      const chain = `chain c { type filter hook ingress device ${link} priority 0; ${rules}; }`;
      await starting.sh(
        node,
        `nft 'table netdev cloud { ${chain}; }'; sysctl -qw net.ipv4.conf.all.rp_filter=1`,
      );
    }
  });
  t.after(() => network.stop());
  await network.assertReachable();
  await waitUntilSettled(network.lab.nodes);
  assert.deepEqual(await usesVxlan(network), [true, true]);
  // Programs such as etcd compare a peer's source address with its certificate.
  const own = network.lab.host("a2").address;
  assert.ok(
    (await network.sh("a2", `ip route get ${network.lab.host("b1").address}`)).includes(` src ${own} `),
  );
  assert.deepEqual((await doctor(network.lab)).findings, []);
  assert.deepEqual(await network.leaks(), []);
});

test("a live mesh keeps its routes while the port is closed, and loses no packet when it moves", async (t) => {
  const network = await Network.start(scenario(""));
  t.after(() => network.stop());
  await network.assertReachable();
  await waitUntilSettled(network.lab.nodes);
  for (const node of LOCATION) await network.sh(node, "sysctl -qw net.ipv4.conf.all.rp_filter=2");
  const closed = "chain input { type filter hook input priority -1; udp dport 4790 drop; }";
  await network.sh("a2", `nft 'table inet closed { ${closed}; }'`);
  const restart = async (name: string, flags: readonly string[]) => {
    const host = network.lab.host(name);
    await host.stopKg();
    await host.startKg({ ...host.kgOptions, flags });
    await eventually(async () => assert.match(await network.page(name, "/readyz"), /^ok/));
  };

  await assertNoLoss(network.lab, async () => {
    for (const node of LOCATION) await restart(node, [...network.plan.kgFlags, "--vxlan"]);
    for (const node of LOCATION)
      await eventually(() => assert.match(network.log(node), /vxlan-unanswered.*UDP port 4790/));
    assert.deepEqual(await usesVxlan(network), [false, false]);
    await network.sh("a2", "nft delete table inet closed");
    await eventually(async () => assert.deepEqual(await usesVxlan(network), [true, true]));
    await restart("a1", [...network.plan.kgFlags, "--vxlan"]);
    await sleep(1_000);
    assert.deepEqual(await usesVxlan(network), [true, true]);
  });
  await network.assertReachable();

  await restart("a2", network.plan.kgFlags);
  await eventually(async () => assert.deepEqual(await usesVxlan(network), [false, false]));
  await network.assertReachable();
  assert.deepEqual(await network.leaks(), []);
});
