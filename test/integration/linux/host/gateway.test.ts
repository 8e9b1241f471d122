/** The probe address and the firewall of a gateway on a real kernel, in both address families. */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { parseInterfaceAddress } from "../../../../src/ip/index.ts";
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { createHost, type HostDriver, LinkRoles } from "../../../../src/linux/index.ts";
import { firewallWith } from "../../../../src/linux/testing/firewall-compliance.test-kit.ts";
import { NOW, prefix } from "../../../../src/mesh/fixtures.test-kit.ts";
import { diffHost, type Firewall, type HostState } from "../../../../src/mesh/index.ts";
import { EMPTY_DEVICE } from "../../../../src/wireguard/index.ts";
import { fakeDevice } from "./fake-device.ts";
import { createUplink, emptyNamespace, ip, requireFreshNamespace } from "./namespace.ts";

requireFreshNamespace();

const FORWARDING = ["/proc/sys/net/ipv4/ip_forward", "/proc/sys/net/ipv6/conf/all/forwarding"];

const FAMILIES = [
  {
    probe: "10.4.200.1/32",
    tunnel: "10.4.0.1/16",
    remote: "10.9.0.1",
    gateway: "10.0.0.3",
    router: "10.0.0.4",
  },
  {
    probe: "fd00:4::80:1/128",
    tunnel: "fd00:4::1/64",
    remote: "fd00:9::1",
    gateway: "fd00::3",
    router: "fd00::4",
  },
];

const BARRIER = firewallWith(
  { remote_internal: ["10.9.0.0/16", "fd00:9::/64"], gateway_hops: ["10.0.0.3/32", "fd00::3/128"] },
  "mesh",
);
const FIREWALL: Firewall = {
  ...BARRIER,
  sets: { ...BARRIER.sets, transit: [prefix("10.0.0.2/32"), prefix("fd00::2/128")] },
};

function stateWith(addresses: readonly string[], firewall = FIREWALL): HostState {
  const parsed = addresses.map((text) => parseInterfaceAddress(text) ?? assert.fail(text));
  return {
    mesh: { up: true, mtu: 1420, addresses: parsed, device: EMPTY_DEVICE },
    routes: [],
    rules: [],
    firewall,
  };
}

describe("a gateway", () => {
  let host: HostDriver;
  let follower: ChildProcess;
  const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  const changesTo = async (state: HostState) =>
    diffHost(state, await host.read(), { now: NOW, previous: undefined });
  const converge = async (state: HostState) =>
    assert.deepEqual(await host.apply(await changesTo(state), new AbortController().signal), []);
  const onFollower = (script: string) =>
    execFileSync("nsenter", ["-t", `${follower.pid}`, "-n", "sh", "-ec", script]);
  const drops = () => {
    const chain = execFileSync("nft", ["list chain inet kilomesh exceptions"], { encoding: "utf8" });
    return [...chain.matchAll(/packets (\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);
  };

  before(async () => {
    createUplink();
    follower = spawn("unshare", ["-n", "sh", "-c", "echo; exec cat"]);
    await once(follower.stdout ?? assert.fail(), "data");
    ip(`link set eth0p netns ${follower.pid}`);
    onFollower(`
      ip link set eth0p up; ip address add 10.0.0.2/24 dev eth0p; ip address add fd00::2/64 dev eth0p nodad
      ip route add default via 10.0.0.1; ip route add default via fd00::1
      ping -c 1 -w 5 fd00::1`);
    for (const setting of FORWARDING) {
      writeFileSync(setting, "1");
      // Like every node, the follower forwards, which makes Linux ignore the gateway's ICMP redirects.
      onFollower(`echo 1 > ${setting}`);
    }
    host = createHost({ links, device: fakeDevice("kilo0"), firewall: createFirewallDriver({ links }) });
  });
  after(() => {
    host?.close();
    for (const table of ["kilomesh", "kilomesh_vxlan"])
      execFileSync("nft", [`add table inet ${table}; delete table inet ${table}`]);
    emptyNamespace();
    for (const setting of FORWARDING) writeFileSync(setting, "0");
    follower?.kill();
  });

  for (const { probe, tunnel, remote, gateway, router } of FAMILIES) {
    it(`does not choose its probe address ${probe} as a source`, async () => {
      await converge(stateWith([probe]));
      await converge(stateWith([tunnel, probe]));
      // The kernel would otherwise prefer the older IPv4 address, and the IPv6 address with the longer match.
      const target = probe.replace(/1\/\d+$/, "2");
      ip(`route add ${target} dev kilo0`);
      assert.match(ip(`route get ${target}`), new RegExp(` src ${tunnel.split("/")[0]} `));
    });

    it(`forwards to ${remote} through another gateway, but not through a router on the same link`, async () => {
      await converge(stateWith([probe]));
      const dropsVia = (hop: string) => {
        const before = drops();
        ip(`route replace ${remote} via ${hop}`);
        onFollower(`ping -c 1 -W 0.2 ${remote} || true`);
        return drops() - before;
      };
      assert.deepEqual([dropsVia(gateway), dropsVia(router)], [0, 1]);
    });
  }

  it("recognises each form of its firewall after a restart", async () => {
    const addOn = { via_mesh: [], overlay_direct: [], leader_gateways: [] };
    for (const firewall of [
      { ...FIREWALL, hidesNodes: true, guardsTunnel: true },
      { ...FIREWALL, remoteInternalLink: "private", remoteInternalLink6: "mesh" },
      { ...FIREWALL, sets: { ...FIREWALL.sets, ...addOn }, overlayPorts: [8472] },
      { ...FIREWALL, guardsVxlan: true },
    ] satisfies Firewall[]) {
      await converge(stateWith([], firewall));
      host.close();
      host = createHost({ links, device: fakeDevice("kilo0"), firewall: createFirewallDriver({ links }) });
      assert.equal((await changesTo(stateWith([], firewall))).firewall, undefined);
    }
  });
});
