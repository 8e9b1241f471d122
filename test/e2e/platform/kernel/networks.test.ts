/** The parts of home and cloud networks that depend on IPIP or on kernel WireGuard. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyFault } from "../../../../src/lab/index.ts";
import { assertEncryptedEndToEnd, twoSymmetricNats, untilRelay } from "../../mesh/networks/relays.ts";
import { Network } from "../../mesh/networks/support.ts";

const DUAL_STACK = `
name: dual-stack with IPIP
podFamilies: [IPv4, IPv6]
kg: [--encapsulate=always]
places:
  - name: a
    lan: 10.0.1.0/24
    nat: { address: 203.0.113.1 }
    hosts: [{ name: a1, public: 198.51.100.1 }, { name: a2 }]
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 198.51.100.2 }] }
`;

const ONE_TO_ONE_NAT = `
name: one-to-one NAT, and a LAN range that both sites use
places:
  - name: a
    lan: 10.0.1.0/24
    nat: { address: 198.51.100.1, oneToOne: [{ address: 198.51.100.11, host: a1 }] }
    hosts: [{ name: a1, externalIP: 198.51.100.11 }]
  - name: b
    lan: 10.0.1.0/24
    nat: { address: 198.51.100.2, oneToOne: [{ address: 198.51.100.21, host: b1 }] }
    hosts: [{ name: b1, private: 10.0.1.21, externalIP: 198.51.100.21 }]
`;

test("a follower sends IPv4 in IPIP and IPv6 in VXLAN, and reaches everything", async (t) => {
  const network = await Network.start(DUAL_STACK);
  t.after(() => network.stop());
  await network.assertReachable();
  assert.match(await network.sh("a2", "ip -4 route"), /via 10\.0\.1\.\d+ dev kilo-ipip/);
  assert.match(await network.sh("a2", "ip -6 route"), /encap ip .*dst 10\.0\.1\.\d+ .*dev kilo-vxlan/);
  assert.match(await network.page("a2", "/readyz"), /^ok/);
  assert.deepEqual(await network.leaks(), []);
});

test("two leaders find each other's ExternalIP among the endpoint candidates", async (t) => {
  const network = await Network.start(ONE_TO_ONE_NAT);
  t.after(() => network.stop());
  await network.assertReachable("pod-* -> pod-*");
  assert.match(await network.sh("a1", "ip -d link show kilo0"), /wireguard/);
  assert.match(await network.sh("a1", "wg show kilo0 endpoints"), /\t198\.51\.100\.21:51820\n/);
  assert.deepEqual(await network.leaks(), []);
});

test("a relay carries a nested tunnel with strict rp_filter, until a direct path appears", async (t) => {
  const network = await Network.start(twoSymmetricNats({ more: "ends: [pods]" }), ({ lab }) =>
    Promise.all(lab.nodes.map((node) => node.run(["sysctl", "-w", "net.ipv4.conf.all.rp_filter=1"]))),
  );
  t.after(() => network.stop());
  await assertEncryptedEndToEnd(network);
  assert.match(await network.sh("h1", "ip -d link show kilo0"), /wireguard/);
  await applyFault(network.lab, { fault: "nat-kind", place: "home", kind: "full-cone" });
  await untilRelay(network, ["h1", "o1"], undefined, 120_000);
  await network.assertReachable();
  assert.deepEqual(await network.leaks(), []);
});
