/**
 * The agents report broken paths by themselves. Each test has its own mesh, and they run at once, because
 * they mostly wait.
 */
import assert from "node:assert/strict";
import { describe, type TestContext, test } from "node:test";
import type { ClusterStatus } from "../../../../src/status/cluster/index.ts";
import type { AgentReport } from "../../../../src/status/index.ts";
import { doctor, onlyFinding, withRule } from "../../kgctl/doctor-support.ts";
import { kgctlOutput } from "../../kgctl/support.ts";
import { eventually, Network } from "./support.ts";

const TWO_LOCATIONS = `
name: broken paths
places:
  - name: a
    lan: 10.1.0.0/24
    hosts:
      - { name: a1, public: 203.0.113.11 }
      - { name: a2, public: 203.0.113.12 }
  - name: b
    lan: 10.2.0.0/24
    hosts:
      - { name: b1, public: 203.0.113.21 }
`;

const SYMMETRIC_NAT = `
name: symmetric NAT
kg: [--encapsulate=never, --relay=false]
ends: [pods]
places:
  - { name: c, lan: 10.1.0.0/24, hosts: [{ name: cloud, public: 203.0.113.11 }] }
  - { name: a, lan: 192.168.1.0/24, nat: { address: 198.51.100.7, kind: symmetric }, hosts: [{ name: home }] }
  - { name: b, lan: 192.168.2.0/24, nat: { address: 198.51.100.8, kind: symmetric }, hosts: [{ name: cabin }] }
`;

async function start(t: TestContext, scenario = TWO_LOCATIONS, paths?: string): Promise<Network> {
  const network = await Network.start(scenario);
  t.after(() => network.stop());
  await network.lab.publishAgents();
  await network.assertReachable(paths);
  return network;
}

/** Waits until a node reports exactly these paths, such as `tunnel b1 udp-blocked`. It must stay ready. */
function untilBroken(network: Network, node: string, expected: readonly string[]): Promise<void> {
  return eventually(async () => {
    const { live, notReady }: AgentReport = JSON.parse(await network.page(node, "/status"));
    const broken = live?.paths?.broken.map(({ kind, to, cause }) => `${kind} ${to.name} ${cause}`);
    assert.deepEqual({ broken, notReady }, { broken: expected, notReady: [] });
  }, 40_000);
}

describe("broken paths", { concurrency: true }, () => {
  // As in Hetzner's private networks: each node has a /32 address, and only the gateway answers ARP.
  test("a routed private network is named as such, with the fix", async (t) => {
    const network = await start(t);
    for (const [node, address] of Object.entries({ a1: "10.1.0.11", a2: "10.1.0.12" })) {
      await network.sh(
        node,
        // The new routes come first, or a reply to a probe would take the default route.
        `ip route add 10.1.0.1 dev eth1; ip route add 10.1.0.0/16 via 10.1.0.1
        ip addr add ${address}/32 dev eth1; ip addr del ${address}/24 dev eth1
        sysctl -qw net.ipv4.conf.all.accept_redirects=0 net.ipv4.conf.eth1.accept_redirects=0
        nft 'add table arp l3; add chain arp l3 i { type filter hook input priority 0; }'
        nft 'add rule arp l3 i iifname eth1 arp saddr ip != 10.1.0.1 drop'
        ip neigh flush dev eth1`,
      );
    }
    await untilBroken(network, "a2", ["next-hop a1 not-layer-2"]);
    await untilBroken(network, "a1", ["next-hop a2 not-layer-2"]);
    assert.match(
      network.log("a2"),
      /"warn".*not a layer-2 network: a1 \(10\.1\.0\.11\).*--encapsulate=always/,
    );
    assert.match(await network.page("a2", "/metrics"), /^kilomesh_broken_paths\{kind="next-hop"\} 1$/m);
    assert.match(
      await kgctlOutput(network.lab, "status"),
      /^a2: broken path \(next-hop\): the location is not/m,
    );
    // `crosssubnet` encapsulates by this prefix length. The IPIP link itself needs another kernel.
    const node = await network.lab.controlPlane.api.expect("GET", "/api/v1/nodes/a2");
    assert.match(JSON.stringify(node), /internal-ip":"10\.1\.0\.12\/32"/);
    const { cause, fix } = await onlyFinding(network.lab, "error pod-traffic-dropped a1 a2");
    assert.match(`${cause} ${fix}`, /not a layer-2 network.*--encapsulate=always/);
    assert.deepEqual(await network.leaks(), []);
  });

  test("blocked UDP breaks an idle tunnel, and its recovery is logged", async (t) => {
    const network = await start(t);
    const heal = await withRule(network.lab, "b1", "input", "udp dport 51820 drop")();
    await untilBroken(network, "b1", ["tunnel a1 udp-blocked"]);
    assert.match(network.log("b1"), /"warn".*a path is broken.*a1 \(203\.0\.113\.11:51820\)/);
    await untilBroken(network, "a2", ["forwarded b1 not-forwarded"]);
    const { brokenPaths = [] }: ClusterStatus = JSON.parse(
      await kgctlOutput(network.lab, "status", "-o", "json"),
    );
    assert.deepEqual([...new Set(brokenPaths.map(({ kind }) => kind))], ["tunnel"]);
    assert.match(await kgctlOutput(network.lab, "status"), /^Tunnels: +1 broken$/m);
    const trace = await kgctlOutput(network.lab, "trace", "a1", "b1");
    assert.match(trace, /^Planned path from Node a1/);
    assert.match(trace, /^ +Node a1 +Node b1 +WireGuard \(broken\)/m);
    await heal();
    await untilBroken(network, "b1", []);
    assert.match(network.log("b1"), /a path works again.*Node\/a1/);
    assert.deepEqual(await network.leaks(), []);
  });

  test("two locations behind symmetric NAT and without relays are told how to get a direct path", async (t) => {
    const network = await start(t, SYMMETRIC_NAT, "pod-cloud -> *");
    await untilBroken(network, "home", ["tunnel cabin both-behind-nat"]);
    await untilBroken(network, "cabin", ["tunnel home both-behind-nat"]);
    const fixes = /Forward a UDP port.*force-endpoint.*public address.*IPv6/;
    assert.match(network.log("home"), fixes);
    assert.match((await onlyFinding(network.lab, "error no-handshake home")).fix, fixes);
    assert.match(
      await kgctlOutput(network.lab, "status"),
      /^Relays: +off, because of the agents on cabin, cloud, home$/m,
    );
    assert.deepEqual(await network.leaks(), []);
  });

  test("a dead IPv6 next hop is reported while IPv4 works", async (t) => {
    const network = await start(t, `${TWO_LOCATIONS}podFamilies: [IPv4, IPv6]\n`);
    await withRule(network.lab, "a1", "prerouting", "iifname eth1 meta nfproto ipv6 drop")();
    await untilBroken(network, "a2", ["next-hop a1 pod-traffic-dropped"]);
    assert.match(network.log("a2"), /a path is broken.*a1 \(fe80::.*--encapsulate=always/);
    const { findings } = await doctor(network.lab);
    assert.deepEqual(
      findings.map(({ code }) => code),
      ["pod-traffic-dropped"],
    );
  });

  test("a leader that does not forward is reported, and a host that drops ICMP is not", async (t) => {
    const follower = "      - { name: b2, public: 203.0.113.22 }\n";
    // With failover, a2 would replace the leader instead of reporting it.
    const network = await start(t, `kg: [--encapsulate=never, --failover=false]${TWO_LOCATIONS}${follower}`);
    await withRule(network.lab, "a1", "input", "ip protocol icmp drop")();
    // The agent's own analysis of firewalls does not cover this hook.
    const chain =
      "chain out { type filter hook postrouting priority 0; oifname kilo0 ip saddr 10.244.0.0/16 ip daddr 10.4.0.0/16 drop; }";
    await network.sh("a1", `nft 'table inet lossy { ${chain}; }'`);
    await untilBroken(network, "a2", ["forwarded b1 not-forwarded"]);
    for (const node of ["a1", "b1", "b2"]) assert.doesNotMatch(network.log(node), /a path is broken/, node);
  });
});
