/**
 * Sends real packets through kg's table, on a host that forwards between a pod, the local network, another
 * location and the internet.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { LinkRoles } from "../../../../src/linux/links/roles.ts";
import { firewallWith } from "../../../../src/linux/testing/firewall-compliance.test-kit.ts";
import type { Firewall } from "../../../../src/mesh/index.ts";
import { assertSandbox, run, runAll } from "./sandbox.ts";

const signal = new AbortController().signal;
/** A server that replies with the client's source address. */
const ECHO = `for (const family of ["0.0.0.0", "::"]) require("node:net").createServer((s) => { s.on("error", () => {}); s.end(s.remoteAddress); }).on("error", () => {}).listen({ port: 9000, host: family, ipv6Only: family === "::" })`;
const servers: ChildProcess[] = [];
const links = new LinkRoles({ mesh: "t-remote", private: "t-loc" });
const driver = createFirewallDriver({ links });

/**
 * The host leads a location with pod CIDR 10.2.1.0/24, and advertises 10.0.1.0/24 as allowed location IPs.
 */
const SETS: Partial<Record<keyof Firewall["sets"], readonly string[]>> = {
  masquerade_from: ["10.2.1.0/24"],
  keep_source: ["10.2.1.0/24", "10.2.9.0/24", "10.4.0.0/24", "10.0.1.1/32", "10.0.1.2/32", "10.1.0.9/32"],
  location_ips: ["10.0.1.0/24"],
  location_nodes: ["10.0.1.1/32", "10.0.1.2/32"],
  remote_internal: ["10.1.0.9/32"],
};

describe("packets through kg's table", () => {
  before(async () => {
    assertSandbox();
    for (const file of ["ipv4/ip_forward", "ipv6/conf/all/forwarding"])
      writeFileSync(`/proc/sys/net/${file}`, "1");
    runAll("ip link set lo up");
    // Namespace name, the host's address on the link, and the namespace's own addresses.
    attach("pod", "10.2.1.1", ["10.2.1.2/24"]);
    attach("loc", "10.0.1.1", ["10.0.1.2/24", "10.0.1.100/32"]);
    attach("remote", "10.4.0.1", ["10.4.0.2/24", "10.2.9.2/32", "10.1.0.9/32"]);
    attach("out", "203.0.113.1", ["203.0.113.2/24", "198.51.100.7/32"]);
    runAll(`
    ip route add 10.0.1.100/32 via 10.0.1.2
    ip route add 10.2.9.0/24 via 10.4.0.2
    ip route add 10.1.0.9/32 via 10.4.0.2
    ip route add 198.51.100.7/32 via 203.0.113.2
    ip addr add fd00:2::1/64 dev t-pod nodad
    ip -n pod addr add fd00:2::2/64 dev t-host nodad
    ip -n pod route add default via fd00:2::1
    ip addr add 2001:db8::1/64 dev t-out nodad
    ip -n out addr add 2001:db8::2/64 dev t-host nodad
    ip -n out route add fd00:2::/64 via 2001:db8::1`);
    for (const name of ["loc", "remote", "out", "pod"]) {
      servers.push(spawn("ip", ["netns", "exec", name, process.execPath, "-e", ECHO], { stdio: "ignore" }));
    }
    await waitForServer("203.0.113.2");
    await apply({});
  });

  after(() => {
    driver.close();
    for (const server of servers) server.kill("SIGKILL");
  });

  test("masquerades pod traffic to the internet", async () => {
    assert.equal(seenFrom("pod", "203.0.113.2"), "203.0.113.1");
  });

  test("keeps the source of pod traffic to another location", async () => {
    assert.equal(seenFrom("pod", "10.2.9.2"), "10.2.1.2");
  });

  test("keeps the source only while the destination is in keep_source", async () => {
    assert.equal(seenFrom("pod", "198.51.100.7"), "203.0.113.1");
    const known = firewallWith({ keep_source: ["198.51.100.7/32"] }).sets.keep_source;
    await driver.apply({ kind: "elements", sets: [{ set: "keep_source", add: known, remove: [] }] }, signal);
    assert.equal(seenFrom("pod", "198.51.100.7"), "10.2.1.2");
    await driver.apply({ kind: "elements", sets: [{ set: "keep_source", add: [], remove: known }] }, signal);
    assert.equal(seenFrom("pod", "198.51.100.7"), "203.0.113.1");
  });

  test("masquerades traffic from a remote pod to an allowed location IP", async () => {
    assert.equal(seenFrom("remote", "10.0.1.100", "10.2.9.2"), "10.0.1.1");
  });

  test("keeps the source of traffic to another location's allowed IP", async () => {
    await apply({ location_ips: [], keep_source: [...(SETS.keep_source ?? []), "198.51.100.7/32"] });
    assert.equal(seenFrom("pod", "198.51.100.7"), "10.2.1.2");
    await apply({});
  });

  test("masquerades local pods to an allowed location IP, which has no route back to them", async () => {
    assert.equal(seenFrom("pod", "10.0.1.100"), "10.0.1.1");
  });

  test("does not masquerade the location's nodes to a floating address in the location", async () => {
    assert.equal(seenFrom("host", "10.0.1.100"), "10.0.1.1");
    // Another node of the location whose packets this host forwards.
    runAll(`
    ip -n out addr add 10.0.1.3/32 dev t-host
    ip route add 10.0.1.3/32 via 203.0.113.2
    ip -n loc route add 10.0.1.3/32 via 10.0.1.1`);
    await apply({ location_nodes: ["10.0.1.1/32", "10.0.1.2/32", "10.0.1.3/32"] });
    assert.equal(seenFrom("out", "10.0.1.100", "10.0.1.3"), "10.0.1.3");
    await apply({});
  });

  test("does not masquerade traffic from a floating address on this host", async () => {
    run("ip addr add 10.0.1.101/32 dev t-loc");
    run("ip -n loc route add 10.0.1.101/32 via 10.0.1.1");
    assert.equal(seenFrom("host", "10.0.1.100", "10.0.1.101"), "10.0.1.101");
  });

  test("masquerades IPv6 only if the mesh has an IPv6 prefix", async () => {
    assert.equal(seenFrom("pod", "2001:db8::2"), "fd00:2::2");
    await apply({
      masquerade_from: ["10.2.1.0/24", "fd00:2::/64"],
      keep_source: [...(SETS.keep_source ?? []), "fd00:2::/64"],
    });
    assert.equal(seenFrom("pod", "2001:db8::2"), "2001:db8::1");
    assert.equal(seenFrom("pod", "203.0.113.2"), "203.0.113.1");
  });
});

/** Creates a namespace behind the veth t-NAME, with a default route to the host. */
function attach(name: string, host: string, addresses: readonly string[]): void {
  runAll(`
    ip netns add ${name}
    ip link add t-${name} type veth peer name t-host netns ${name}
    ip addr add ${host}/24 dev t-${name}
    ip link set t-${name} up
    ip -n ${name} link set lo up
    ${addresses.map((address) => `ip -n ${name} addr add ${address} dev t-host`).join("\n")}
    ip -n ${name} link set t-host up
    ip -n ${name} route add default via ${host}`);
}

/** Replaces the table, overriding the given sets. */
async function apply(sets: typeof SETS): Promise<void> {
  await driver.apply({ kind: "replace", firewall: firewallWith({ ...SETS, ...sets }, "mesh") }, signal);
}

/** The source address that the server sees when `from` connects. Undefined if the connection fails. */
function seenFrom(from: string, to: string, source?: string): string | undefined {
  const script = `const s = require("node:net").connect({ host: "${to}", port: 9000${source === undefined ? "" : `, localAddress: "${source}"`} });
    s.on("data", (d) => { process.stdout.write(d); process.exit(); }).on("error", () => process.exit(1)); setTimeout(() => process.exit(1), 700);`;
  const args = from === "host" ? [process.execPath] : ["ip", "netns", "exec", from, process.execPath];
  const [program = "", ...before] = args;
  try {
    return execFileSync(program, [...before, "-e", script], { encoding: "utf8" });
  } catch {
    return undefined;
  }
}

async function waitForServer(address: string): Promise<void> {
  for (let attempt = 0; attempt < 50; attempt++) {
    if (seenFrom("host", address) !== undefined) return;
    await sleep(50);
  }
  assert.fail("the servers do not answer");
}
