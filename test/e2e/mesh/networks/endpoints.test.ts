/** Nodes that need no annotation to connect: behind NAT, behind one router, and with a cloud's 1:1 NAT. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyFault } from "../../../../src/lab/index.ts";
import { eventually, Network } from "./support.ts";

const ONE_TO_ONE_NAT = `
name: one-to-one NAT
places:
  - name: one
    lan: 10.0.8.0/24
    nat: { address: 198.51.100.1, oneToOne: [{ address: 198.51.100.11, host: one-1 }] }
    hosts: [{ name: one-1, externalIP: 198.51.100.11 }, { name: one-2 }]
  - name: two
    lan: 10.0.1.0/24
    nat: { address: 198.51.100.2, oneToOne: [{ address: 198.51.100.21, host: two-1 }] }
    hosts: [{ name: two-1, externalIP: 198.51.100.21 }]
kg: [--encapsulate=never]
`;

const HOME = `
name: NAT without a keepalive annotation
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.1 }] }
  - { name: home, lan: 192.168.1.0/24, nat: { address: 203.0.113.7 }, hosts: [{ name: h1 }] }
`;

const ONE_ROUTER = `
name: a second worker joins behind the same router
kg: [--encapsulate=never, --mesh-granularity=full]
places:
  - { name: cloud, lan: 10.1.0.0/24, location: null, hosts: [{ name: cloud-1, public: 203.0.113.11 }] }
  - name: home
    lan: 192.168.1.0/24
    location: null
    nat: { address: 198.51.100.7 }
    hosts:
      - { name: home-1, annotations: { kilo.squat.ai/persistent-keepalive: "5" } }
      - { name: home-2, annotations: { kilo.squat.ai/persistent-keepalive: "5" } }
faults: [{ fault: join, host: home-2 }]
`;

const STALL_WATCH = `nft 'add table ip slow; add chain ip slow i { type filter hook input priority 0; };
  add rule ip slow i iifname eth0 ip protocol tcp drop'`;

describe("endpoint candidates", () => {
  it("connect two clouds at the ExternalIPs of their Nodes", async (t) => {
    const network = await Network.start(ONE_TO_ONE_NAT);
    t.after(() => network.stop());
    await network.assertReachable();
    await network.assertReachable();
    assert.match(await network.sh("one-1", "wg show kilo0 endpoints"), /\t198\.51\.100\.21:51820\n/);
    assert.deepEqual(await network.leaks(), []);
  });

  it("turn keepalive on behind NAT, so that the node is reachable after its router restarts", async (t) => {
    const network = await Network.start(HOME);
    t.after(() => network.stop());
    await network.assertReachable();
    assert.match(await network.sh("h1", "wg show kilo0 persistent-keepalive"), /\t10\n/);
    assert.match(await network.sh("a1", "wg show kilo0 persistent-keepalive"), /\toff\n/);
    await applyFault(network.lab, { fault: "nat-forget", place: "home" });
    await network.assertReachable("pod-a1 -> pod-h1");
    await network.assertReachable();
    assert.deepEqual(await network.leaks(), []);
  });

  it("connect two workers over their LAN, even if one learns of the other late", async (t) => {
    const network = await Network.start(ONE_ROUTER);
    t.after(() => network.stop());
    await network.assertReachable("pod-cloud-1 -> pod-home-1");
    await network.sh("home-1", STALL_WATCH);
    await applyFault(network.lab, { fault: "join", host: "home-2" });
    await network.assertReachable("pod-cloud-1 -> pod-home-2");
    await network.sh("home-1", "nft delete table ip slow");
    await network.assertReachable();
    await eventually(async () => {
      assert.match(await network.sh("home-1", "wg show kilo0 endpoints"), /\t192\.168\.1\.12:51820\n/);
      assert.doesNotMatch(await network.sh("home-1", "ip route get 192.168.1.12"), /kilo0/);
      assert.doesNotMatch(await network.sh("home-2", "ip route get 192.168.1.11"), /kilo0/);
    });
  });
});
