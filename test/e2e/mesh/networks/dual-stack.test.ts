/** Pods of both families, on node networks of either. This kernel needs no IPIP for any of it. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { waitUntilSettled } from "../../../../src/lab/index.ts";
import { eventually, Network } from "./support.ts";

/** An IPv4, a dual-stack and an IPv6 LAN. The leader c1 also has IPv4 for its tunnels. */
const DIRECT = `
name: dual-stack
podFamilies: [IPv4, IPv6]
places:
  - name: a
    lan: 10.0.1.0/24
    nat: { address: 203.0.113.1 }
    hosts: [{ name: a1, public: 198.51.100.1 }, { name: a2 }]
  - name: b
    lan: 10.0.2.0/24
    lan6: fd00:2::/64
    nat: { address: 203.0.113.2 }
    hosts: [{ name: b1, public: 198.51.100.2 }, { name: b2 }]
  - name: c
    lan6: fd00:3::/64
    hosts: [{ name: c1, public: 198.51.100.3 }, { name: c2, public: 198.51.100.4 }]
`;

const ENCAPSULATED = `
name: encapsulated on IPv6
podFamilies: [IPv6, IPv4]
kg: [--encapsulate=always]
places:
  - name: a
    lan6: fd00:1::/64
    hosts:
      - { name: a1, public6: "2001:db8::1", private6: "fd00:1::11" }
      - { name: a2, public6: "2001:db8::2", private6: "fd00:1::12" }
  - { name: b, lan6: "fd00:2::/64", hosts: [{ name: b1, public6: "2001:db8::3" }] }
`;

const SETTINGS = "/proc/sys/net/ipv6/conf";

async function assertRoutesIPv6(network: Network): Promise<void> {
  await waitUntilSettled(network.lab.nodes, { paths: [] });
  for (const { name } of network.lab.nodes)
    assert.doesNotMatch(network.log(name), /ipv6-unavailable|pod-cidr-unrouted/);
}

describe("dual-stack pods", { concurrency: true }, () => {
  describe("without encapsulation", { concurrency: false }, () => {
    let network: Network;
    before(async () => {
      network = await Network.start(DIRECT, (starting) =>
        starting.sh("a1", `cd ${SETTINGS}; echo 0 > all/forwarding; echo 1 > eth0/accept_ra`),
      );
    });
    after(() => network.stop());

    it("reach every pod and node in both families, encrypted between sites", async () => {
      await network.assertReachable();
      await assertRoutesIPv6(network);
      assert.deepEqual(await network.leaks(), []);
    });

    it("get forwarding from the agent, on a host that still accepts router advertisements", async () => {
      assert.equal(await network.sh("a1", `cd ${SETTINGS}; cat all/forwarding eth0/accept_ra`), "1\n2\n");
    });

    it("keep IPv4, and the agent stays ready and says why, where IPv6 is disabled", async () => {
      await network.sh("a2", `echo 1 > ${SETTINGS}/eth0/disable_ipv6`);
      await eventually(async () => {
        assert.match(network.log("a2"), /set net\.ipv6\.conf\.eth0\.disable_ipv6=0/);
        assert.match(await network.page("a2", "/readyz"), /^ok/);
      });
      await network.assertReachable("pod-a2 -> * over IPv4");
    });
  });

  describe("with encapsulation on an IPv6 network", { concurrency: false }, () => {
    let network: Network;
    before(async () => {
      network = await Network.start(ENCAPSULATED);
    });
    after(() => network.stop());

    it("reach every pod and node through VXLAN, encrypted between sites", async () => {
      await network.assertReachable();
      await assertRoutesIPv6(network);
      assert.match(await network.sh("a2", "ip -6 route"), /encap ip6 .*dst fd00:1::11 .*dev kilo-vxlan/);
      assert.match(await network.sh("a2", "ip -4 route"), /encap ip6 .*dst fd00:1::11 .*dev kilo-vxlan/);
      assert.deepEqual(await network.leaks(), []);
    });
  });
});
