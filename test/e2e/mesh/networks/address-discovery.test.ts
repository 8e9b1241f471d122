/** Nodes whose InternalIP is not on a plain network card, and an --internal-cidr that matches nothing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Network } from "./support.ts";

const SCENARIO = `
name: address discovery
ends: [pods]
places:
  - name: a
    lan: 10.0.1.0/24
    hosts:
      - { name: a1, public: 198.51.100.1, private: 10.0.1.11 }
      - { name: a2, public: 198.51.100.2, private: 10.0.1.12 }
  - name: home
    lan: 192.168.1.0/24
    nat: { address: 203.0.113.7 }
    hosts:
      - { name: h1, private: 192.168.1.5, kg: [--internal-cidr=10.0.0.0/8] }
`;

test("a bridged LAN forms one location, and a node outside --internal-cidr still joins", async (t) => {
  const network = await Network.start(SCENARIO, (network) =>
    network.sh(
      "a2",
      `ip link add br-lan up type bridge; ip addr flush dev eth1
       ip link set eth1 master br-lan; ip addr add 10.0.1.12/24 dev br-lan`,
    ),
  );
  t.after(() => network.stop());
  await network.assertReachable();
  assert.match(await network.sh("a2", "ip route show proto 171"), /via 10\.0\.1\.11 dev br-lan/);
  assert.match(network.log("h1"), /internal-cidr-unmatched/);
  assert.deepEqual(await network.leaks(), []);
});
