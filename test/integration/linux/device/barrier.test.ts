/**
 * Sends real packets through the barrier of a follower whose only link leads to its leader, a neighbour and a router.
 * A packet has passed if a chain after the barrier counts it.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { setTimeout } from "node:timers/promises";
import { listBarrierDrops } from "../../../../src/linux/firewall/barrier-drops.ts";
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { LinkRoles } from "../../../../src/linux/links/roles.ts";
import { firewallWith } from "../../../../src/linux/testing/firewall-compliance.test-kit.ts";
import type { Firewall } from "../../../../src/mesh/index.ts";
import { assertSandbox, run, runAll } from "./sandbox.ts";

const FAMILIES = [
  {
    name: "IPv4",
    lan: (n: number) => `10.70.0.${n}`,
    net: (net: number, n = 9) => `10.71.${net}.${n}`,
    bits: 24,
  },
  {
    name: "IPv6",
    lan: (n: number) => `fd70::${n}`,
    net: (net: number, n = 9) => `fd71:${net}::${n}`,
    bits: 64,
  },
];
const [HOST, LEADER, NEIGHBOUR, ROUTER] = [1, 2, 3, 4];
const NETS = { own: 1, neighbour: 2, remote: 4, node: 6, absent: 8, trial: 10, outside: 12 };

const nets = (...names: (keyof typeof NETS)[]) =>
  FAMILIES.flatMap(({ net, bits }) => names.map((name) => `${net(NETS[name], 0)}/${bits}`));
const hops = (...hosts: number[]) =>
  FAMILIES.flatMap(({ lan, bits }) => hosts.map((n) => `${lan(n)}/${bits === 24 ? 32 : 128}`));

const FIREWALL = firewallWith(
  {
    remote_internal: nets("remote", "node", "absent", "trial", "neighbour"),
    absent_internal: nets("absent", "trial"),
    gateway_hops: hops(LEADER),
    neighbour_pods: nets("neighbour"),
    neighbour_hops: hops(LEADER, NEIGHBOUR),
    own_pods: nets("own"),
    remote_nodes: nets("node", "absent", "trial"),
    host_direct: nets("absent"),
    trial_new: nets("trial"),
  },
  "private",
);

const HANDSHAKE = String.raw`\1\0\0\0handshake`;

describe("the barrier", () => {
  const driver = createFirewallDriver({ links: new LinkRoles({ mesh: "b-mesh", private: "b-lan" }) });
  const apply = (firewall: Firewall) =>
    driver.apply({ kind: "replace", firewall }, new AbortController().signal);

  before(async () => {
    assertSandbox();
    for (const file of ["ipv4/ip_forward", "ipv6/conf/all/forwarding"])
      writeFileSync(`/proc/sys/net/${file}`, "1");
    runAll(`
      ip link set lo up
      ip netns add b-pod
      ip link add b-pod type veth peer name eth0 netns b-pod
      ip -n b-pod link set eth0 up
      ip tuntap add b-vpn mode tun`);
    for (const link of ["b-lan", "b-mesh", "b-other"])
      run(`ip link add ${link} type veth peer name ${link}-end`);
    for (const link of ["b-lan", "b-mesh", "b-other"]) run(`ip link set ${link}-end up`);
    for (const link of ["b-lan", "b-mesh", "b-other", "b-pod", "b-vpn"]) run(`ip link set ${link} up`);
    for (const { lan, net, bits } of FAMILIES) {
      const nodad = bits === 64 ? " nodad" : "";
      runAll(`
        ip address add ${lan(HOST)}/${bits} dev b-lan${nodad}
        ip address add ${net(NETS.own, 1)}/${bits} dev b-pod${nodad}
        ip -n b-pod address add ${net(NETS.own, 2)}/${bits} dev eth0${nodad}
        ip -n b-pod route add default via ${net(NETS.own, 1)}
        ip netns exec b-pod ping -c 1 -w 5 ${net(NETS.own, 1)}`);
    }
    await apply(FIREWALL);
  });

  after(() => {
    driver.close();
    for (const link of ["b-lan", "b-mesh", "b-other", "b-vpn"]) run(`ip link delete ${link}`);
    runAll("nft flush ruleset\nip netns delete b-pod");
  });

  /** Who gets a packet through, while a foreign rule and table send that destination along the route. */
  function senders(to: string, route: string, { port = "udp/9000", payload = "x" } = {}): string[] {
    const [ip, family] = to.includes(":") ? ["ip -6", "ip6"] : ["ip", "ip"];
    const [protocol, number] = port.split("/");
    runAll(`${ip} route add ${to} ${route} table 100\n${ip} rule add priority 100 lookup 100`);
    const passes = (from: string) => {
      const count = `${family} daddr ${to} ${protocol} dport ${number} counter`;
      run(`nft table inet after { chain out { type filter hook postrouting priority 1; ${count}; }; }`);
      const send =
        protocol === "udp"
          ? ["bash", "--norc", "-c", `printf '${payload}' >/dev/udp/${to}/${number}`]
          : [process.execPath, "-e", `net.connect(${number}, "${to}"); setImmediate(process.exit)`];
      spawnSync(from === "pod" ? "ip" : "env", from === "pod" ? ["netns", "exec", "b-pod", ...send] : send);
      const hasPassed = !run("nft list table inet after").includes("packets 0 ");
      run("nft delete table inet after");
      return hasPassed;
    };
    const passed = ["pod", "host"].filter(passes);
    runAll(`${ip} rule delete priority 100\n${ip} route flush table 100`);
    return passed;
  }

  const BOTH = ["pod", "host"];
  for (const { name, lan, net } of FAMILIES) {
    const via = (host: number) => `via ${lan(host)}`;

    it(`lets ${name} packets for another location leave only by WireGuard or a gateway`, () => {
      const to = net(NETS.remote);
      assert.deepEqual([senders(to, via(LEADER)), senders(to, "dev b-mesh")], [BOTH, BOTH]);
      for (const route of [via(ROUTER), via(NEIGHBOUR), "dev b-lan", "dev b-other"])
        assert.deepEqual(senders(to, route), [], route);
      assert.deepEqual(senders(net(NETS.outside), via(ROUTER)), BOTH);
    });

    it(`keeps ${name} packets for the pods of this location and this node away from a router`, () => {
      assert.deepEqual(senders(net(NETS.neighbour), via(NEIGHBOUR)), BOTH);
      assert.deepEqual(senders(net(NETS.neighbour), via(ROUTER)), []);
      assert.deepEqual(senders(net(NETS.own, 2), "dev b-pod"), ["host"], "the pod's packet is for itself");
      for (const route of [via(ROUTER), via(LEADER), "dev b-lan"])
        assert.deepEqual(senders(net(NETS.own), route), [], route);
    });

    it(`lets only the host use the exceptions for ${name}`, () => {
      const router = via(ROUTER);
      assert.deepEqual(senders(net(NETS.remote), router, { payload: HANDSHAKE }), ["host"]);
      assert.deepEqual(senders(net(NETS.node), router, { port: "tcp/6443" }), ["host"]);
      assert.deepEqual(senders(net(NETS.node), router, { port: "tcp/8080" }), []);
      assert.deepEqual(senders(net(NETS.remote), router, { port: "tcp/2379" }), [], "etcd in a pod");
      assert.deepEqual(senders(net(NETS.node), "dev b-vpn"), ["host"]);
      assert.deepEqual(
        [senders(net(NETS.absent), router), senders(net(NETS.absent), via(LEADER))],
        [["host"], ["host"]],
      );
      assert.deepEqual(senders(net(NETS.trial), router), []);
    });
  }

  it("answers the neighbour solicitations of a mesh address on its own link", () => {
    const address = `fd71:${NETS.node}::7`;
    runAll(`
      ip link set b-other-end netns b-pod
      ip -n b-pod link set b-other-end up
      ip -n b-pod address add ${address}/64 dev b-other-end nodad
      ip address add fd71:${NETS.node}::1/64 dev b-other nodad`);
    const ping = spawnSync("ip", [
      "netns",
      "exec",
      "b-pod",
      "ping",
      "-c",
      "1",
      "-w",
      "2",
      `fd71:${NETS.node}::1`,
    ]);
    assert.notEqual(ping.status, 0, "the echo reply is dropped");
    assert.match(run(`ip -n b-pod neighbour show fd71:${NETS.node}::1`), /lladdr/);
  });

  it("lists the destinations of its drops, but not of those before a given time", async () => {
    const to = `10.71.${NETS.remote}.77`;
    const isListed = async (withinMs: number) =>
      (await listBarrierDrops(withinMs)).some(({ text }) => text === to);
    assert.deepEqual(senders(to, `via 10.70.0.${ROUTER}`), []);
    await setTimeout(1_100);
    assert.deepEqual([await isListed(9_000), await isListed(1_000)], [true, false]);
  });

  it("allows an IPv6 next hop for IPv4 only where the plan has one, and still no IPv4 router", async () => {
    const to = `10.71.${NETS.remote}.9`;
    assert.deepEqual(senders(to, `via inet6 fd70::${LEADER} dev b-lan`), []);
    await apply({ ...FIREWALL, allowsNoNextHop: true });
    assert.deepEqual(senders(to, `via inet6 fd70::${LEADER} dev b-lan`), BOTH);
    assert.deepEqual(senders(to, `via 10.70.0.${ROUTER}`), []);
  });
});
