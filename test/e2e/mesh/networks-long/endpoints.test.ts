/** Tunnels that have to move between endpoints. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyFault, waitUntilReady } from "../../../../src/lab/index.ts";
import { eventually, Network } from "../networks/support.ts";

const TWO_HOMES = `
name: two homes with the same LAN range
patience: 40s
places:
  - { name: cloud, lan: 10.1.0.0/24, hosts: [{ name: cloud-1, public: 203.0.113.11 }] }
  - { name: home, lan: 192.168.1.0/24, nat: { address: 198.51.100.7 }, hosts: [{ name: home-1 }] }
  - { name: cabin, lan: 192.168.1.0/24, nat: { address: 198.51.100.8 }, hosts: [{ name: cabin-1, private: 192.168.1.50 }] }
`;

const TWO_PATHS = `
name: two nodes with a private network and 1:1 NAT
patience: 40s
kg: [--encapsulate=never, --mesh-granularity=full]
places:
  - name: vpc
    lan: 10.0.8.0/24
    nat:
      address: 198.51.100.1
      oneToOne: [{ address: 198.51.100.11, host: n1 }, { address: 198.51.100.12, host: n2 }]
    hosts: [{ name: n1, externalIP: 198.51.100.11 }, { name: n2, externalIP: 198.51.100.12 }]
`;

const TWO_FAMILIES = `
name: two dual-stack clouds
patience: 40s
places:
  - { name: a, lan: 10.1.0.0/24, hosts: [{ name: a1, public: 203.0.113.11, public6: "2001:db8::11" }] }
  - { name: b, lan: 10.2.0.0/24, hosts: [{ name: b1, public: 203.0.113.21, public6: "2001:db8::21" }] }
`;

const FORWARDED_PORTS = `
name: two forwarded ports on a router without hairpin NAT
patience: 40s
kg: [--encapsulate=never, --mesh-granularity=full]
places:
  - { name: cloud, lan: 10.1.0.0/24, hosts: [{ name: cloud-1, public: 203.0.113.11 }] }
  - name: home
    lan: 192.168.1.0/24
    nat: { address: 198.51.100.7, forwards: [{ port: 51821, host: home-1 }, { port: 51822, host: home-2 }] }
    hosts:
      - { name: home-1, annotations: { kilo.squat.ai/force-endpoint: "198.51.100.7:51821" } }
      - { name: home-2, annotations: { kilo.squat.ai/force-endpoint: "198.51.100.7:51822" } }
`;

const NO_PATH = `
name: two homes and no node that both can reach
places:
  - { name: home, lan: 192.168.1.0/24, nat: { address: 198.51.100.7 }, hosts: [{ name: home-1 }] }
  - { name: cabin, lan: 192.168.2.0/24, nat: { address: 198.51.100.8 }, hosts: [{ name: cabin-1 }] }
`;

const DROP_IPV4_TUNNEL = `nft 'add table ip cut; add chain ip cut i { type filter hook input priority 0; };
  add rule ip cut i udp dport 51820 drop'`;

const RECORD_PORTS = `nft 'add table ip sent; add set ip sent ports { type inet_service; flags dynamic; };
  add chain ip sent p { type filter hook postrouting priority 10; };
  add rule ip sent p ip daddr 192.168.2.11 add @ports { tcp dport }'`;

const endpointsOf = (network: Network, host: string) => network.sh(host, "wg show kilo0 endpoints");

describe("endpoint rotation", () => {
  it("punches a hole between two homes whose LAN addresses lead to strangers", async (t) => {
    const network = await Network.start(TWO_HOMES);
    t.after(() => network.stop());
    await network.assertReachable("pod-* -> pod-*");
    assert.match(await endpointsOf(network, "home-1"), /\t198\.51\.100\.8:/);
    assert.deepEqual(await network.leaks(), []);
  });

  it("keeps the private network although the nodes have ExternalIPs, also across a restart", async (t) => {
    const network = await Network.start(TWO_PATHS);
    t.after(() => network.stop());
    await network.assertReachable();
    const restart = await applyFault(network.lab, { fault: "stop", host: "n1" });
    await restart();
    await waitUntilReady(network.lab.host("n1"));
    await network.assertReachable();
    assert.match(await endpointsOf(network, "n1"), /\t10\.0\.8\.12:51820\n/);
  });

  it("moves to IPv6 when IPv4 stops answering", async (t) => {
    const network = await Network.start(TWO_FAMILIES);
    t.after(() => network.stop());
    await network.assertReachable();
    assert.match(await endpointsOf(network, "a1"), /\t203\.0\.113\.21:/);
    await network.sh("b1", DROP_IPV4_TUNNEL);
    await network.assertReachable();
    assert.match(await endpointsOf(network, "a1"), /\t\[2001:db8::21\]:/);
    assert.deepEqual(await network.leaks(), []);
  });

  it("falls back to the LAN if the forwarded ports do not work from inside", async (t) => {
    const network = await Network.start(FORWARDED_PORTS, async (network) => {
      for (const host of ["home-1", "home-2"]) await network.sh(host, "ip route add blackhole 198.51.100.7");
    });
    t.after(() => network.stop());
    await network.assertReachable();
    assert.match(await endpointsOf(network, "home-1"), /\t192\.168\.1\.12:51822\n/);
  });

  it("sends only handshakes and control plane traffic to a private endpoint that does not answer", async (t) => {
    const network = await Network.start(NO_PATH);
    t.after(() => network.stop());
    await eventually(() => network.sh("home-1", "nft list set inet kilomesh trial_new4 | grep 192.168.2.11"));
    network.markUp();
    await assert.rejects(network.sh("home-1", "ping -c 3 -i 0.2 -w 2 192.168.2.11"));
    const vxlan = String.raw`bash -c "printf '\10\0\0\0\0\0\1\0' >/dev/udp/192.168.2.11/8472"`;
    await assert.rejects(network.sh("home-1", vxlan), /not permitted/);
    await eventually(async () =>
      assert.match(await network.sh("home-1", "wg show kilo0 transfer"), /\t0\t[1-9]/),
    );
    assert.deepEqual(await network.leaks(), []);

    // The control plane's ports stay open. The set shows which packets have passed the firewall.
    await network.sh("home-1", RECORD_PORTS);
    await eventually(async () => {
      for (const port of [22, 2380, 6443])
        await network.sh("home-1", `timeout 1 bash --norc -c ': >/dev/tcp/192.168.2.11/${port}' || true`);
      assert.match(await network.sh("home-1", "nft list set ip sent ports"), /elements = \{ 2380, 6443 \}/);
    });
  });
});
