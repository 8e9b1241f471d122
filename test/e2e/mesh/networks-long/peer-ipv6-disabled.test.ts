/** A joined dual-stack cluster announces IPv6 networks even to a cluster whose hosts have IPv6 disabled. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, Network } from "../networks/support.ts";

const SCENARIO = `
name: IPv6 disabled
places:
  - name: a
    lan: 10.1.0.0/24
    hosts: [{ name: a1, public: 203.0.113.11 }, { name: a2, public: 203.0.113.12 }]
hosts:
  - { name: server, kind: peer, public: 198.51.100.1, allowedIPs: [10.5.0.1/32, "fd00:5::/64"] }
`;

const DISABLE = "sysctl -qw net.ipv6.conf.all.disable_ipv6=1 net.ipv6.conf.default.disable_ipv6=1";

test("nodes without IPv6 stay ready and route the IPv4 networks of a dual-stack Peer", async (t) => {
  const network = await Network.start(SCENARIO, (each) =>
    Promise.all(["a1", "a2"].map((node) => each.sh(node, DISABLE))),
  );
  t.after(() => network.stop());
  await network.assertReachable();
  for (const node of ["a1", "a2"]) {
    const prober = await network.lab.host(node).prober();
    await eventually(async () => {
      const { status, body } = await prober.http("http://127.0.0.1:1107/readyz");
      assert.equal(status, 200, body);
    }, 5000);
    assert.doesNotMatch(network.log(node), /"error"/);
  }
});
