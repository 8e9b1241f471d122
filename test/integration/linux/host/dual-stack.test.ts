/** The VXLAN link, its firewall rules, and the addresses and routes of dual-stack plans on a real kernel. */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { inspect } from "node:util";
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { createHost, type HostDriver, LinkRoles } from "../../../../src/linux/index.ts";
import { address, NOW, prefix } from "../../../../src/mesh/fixtures.test-kit.ts";
import {
  diffHost,
  type Firewall,
  type HostState,
  isEmptyChange,
  MAIN_TABLE,
  type Route,
} from "../../../../src/mesh/index.ts";
import { EMPTY_DEVICE } from "../../../../src/wireguard/index.ts";
import { fakeDevice } from "./fake-device.ts";
import { createUplink, emptyNamespace, ip, requireFreshNamespace, settle } from "./namespace.ts";

requireFreshNamespace();

const signal = new AbortController().signal;
const nft = (command: string) => execFileSync("nft", [command], { encoding: "utf8" });
const SETTINGS = "/proc/sys/net/ipv6/conf";

function route(destination: string, link: Route["link"], gateway: string, rest: Partial<Route> = {}): Route {
  const path = { destination: prefix(destination), link, gateway: address(gateway) };
  return { kind: "unicast", ...path, table: MAIN_TABLE, metric: 0, ...rest };
}

function firewall(nodes: readonly string[]): Firewall {
  const empty = { masquerade_from: [], location_ips: [], remote_internal: [], absent_internal: [] };
  return {
    sets: { ...empty, keep_source: [prefix("fd00:42::/48")], location_nodes: nodes.map(prefix) },
    remoteInternalLink: "private",
    remoteInternalLink6: "vxlan",
    guardsVxlan: true,
  };
}

const STATE: HostState = {
  mesh: { up: false, mtu: 1420, addresses: [], device: EMPTY_DEVICE },
  vxlan: { up: true, mtu: 1420 },
  addresses: [
    { link: "private", address: address("fe80::6b67:a00:1") },
    { link: "loopback", address: address("fd00:42:0:1::1") },
  ],
  routes: [
    route("fd00:42:0:2::/64", "vxlan", "10.0.0.2", {
      outerSource: address("10.0.0.1"),
      source: address("fd00:42:0:1::1"),
    }),
    route("10.244.3.0/24", "vxlan", "fd00::3"),
    route("10.244.4.0/24", "private", "fd00::4"),
    route("fd00:42:0:5::/64", "private", "fe80::6b67:a00:5"),
  ],
  rules: [],
  firewall: firewall(["10.0.0.1/32", "10.0.0.2/32"]),
};

describe("a dual-stack host", () => {
  let host: HostDriver;
  let neighbour: ChildProcess;
  const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  const newHost = () =>
    createHost({ links, device: fakeDevice("kilo0"), firewall: createFirewallDriver({ links }) });
  const changesTo = async (state: HostState) =>
    diffHost(state, await host.read(), { now: NOW, previous: undefined });
  const converge = async (state: HostState) =>
    assert.deepEqual(await host.apply(await changesTo(state), signal), []);
  const onNeighbour = (script: string) =>
    execFileSync("nsenter", ["-t", `${neighbour.pid}`, "-n", "sh", "-ec", script], { encoding: "utf8" });
  const answers = (seconds: number) =>
    onNeighbour(`ping -q -c 1 -W ${seconds} fd00:42:0:1::1 || true`).includes(" 1 received");

  before(async () => {
    createUplink();
    neighbour = spawn("unshare", ["-n", "sh", "-c", "echo; exec cat"]);
    await once(neighbour.stdout ?? assert.fail(), "data");
    ip(`link set eth0p netns ${neighbour.pid}`);
    onNeighbour(`
      ip link set lo up; ip link set eth0p up; ip address add 10.0.0.2/24 dev eth0p
      ip address add fd00:42:0:2::1/128 dev lo nodad
      ip link add name vx type vxlan external gpe dstport 4790; ip link set vx up
      ip route add fd00:42:0:1::/64 encap ip dst 10.0.0.1 dev vx`);
    host = newHost();
    await converge(STATE);
  });

  after(() => {
    host.close();
    // The kernel would delete the uplink with the neighbour's namespace, but only after the next test has begun.
    emptyNamespace();
    writeFileSync(`${SETTINGS}/all/forwarding`, "0");
    neighbour.kill();
  });

  it("reads back what it wrote, also after a restart", async () => {
    host.close();
    host = newHost();
    const changes = await changesTo(STATE);
    assert.ok(isEmptyChange({ ...changes, mesh: undefined, device: undefined }), inspect(changes));
    const addresses = (await host.facts()).links.flatMap((link) => link.addresses.map(({ text }) => text));
    assert.ok(!addresses.includes("fd00:42:0:1::1/128"), "discovery must not see the added addresses");
  });

  it("accepts IPv6 in VXLAN over IPv4 only from the nodes of its location", async () => {
    assert.ok(answers(10));
    await converge({ ...STATE, firewall: firewall(["10.0.0.1/32"]) });
    assert.ok(!answers(1));
    await converge(STATE);
  });

  it("drops VXLAN packets when an older agent has removed the rules that check them", async () => {
    assert.ok(answers(10));
    nft("delete table inet kilomesh");
    assert.ok(!answers(1));
    assert.match(nft("list table inet kilomesh_vxlan"), /counter packets [1-9]/);
    await settle();
    await converge(STATE);
  });

  it("still accepts router advertisements on its uplink when it enables forwarding", () => {
    writeFileSync(`${SETTINGS}/all/forwarding`, "0");
    assert.equal(host.enableIPv6Forwarding(), undefined);
    const read = (setting: string) => readFileSync(`${SETTINGS}/${setting}`, "utf8").trim();
    assert.deepEqual(["all/forwarding", "eth0/accept_ra", "default/accept_ra"].map(read), ["1", "2", "1"]);
  });

  it("keeps an advertised default route from expiring on a host that already forwards", () => {
    const acceptRaWith = (protocol: string) => {
      writeFileSync(`${SETTINGS}/eth0/accept_ra`, "1");
      ip(`-6 route replace default via fe80::99 dev eth0 proto ${protocol}`);
      assert.equal(host.enableIPv6Forwarding(), undefined);
      return readFileSync(`${SETTINGS}/eth0/accept_ra`, "utf8").trim();
    };
    assert.deepEqual([acceptRaWith("static"), acceptRaWith("ra")], ["1", "2"]);
  });

  it("removes all of it", async () => {
    const { removed, failures } = await host.removeEverything();
    assert.deepEqual(failures, []);
    assert.ok(removed.includes("VXLAN link kilo-vxlan"));
    assert.doesNotMatch(ip("address") + ip("-6 route") + ip("route"), /kilo-vxlan|metric 171|proto 171/);
    assert.equal(nft("list tables"), "");
  });
});
