/** The agent's nft and the host's can differ, and each reads what the other wrote to the kernel. */
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, describe, test } from "node:test";
import { renderTable } from "../../../../src/linux/firewall/render.ts";
import { createCniFile, createFirewallDriver, createHost, LinkRoles } from "../../../../src/linux/index.ts";
import { firewallWith, prefixList } from "../../../../src/linux/testing/firewall-compliance.test-kit.ts";
import { diffHost, readAccessList } from "../../../../src/mesh/index.ts";
import { fakeDevice } from "../host/fake-device.ts";
import { assertSandbox, run } from "./sandbox.ts";

const OLD = run("scripts/nft.sh bookworm").trim();
const NEW = run("scripts/nft.sh trixie").trim();
const VERSIONS = Object.entries({ "1.0.6": OLD, "1.1.3": NEW });

const FIREWALL = firewallWith(
  { keep_source: ["10.2.0.0/16", "fd00:2::/64"], remote_internal: ["10.1.0.7/32"] },
  "mesh",
);
const WITH_LISTS = {
  ...FIREWALL,
  sets: {
    ...FIREWALL.sets,
    metadata: prefixList(["169.254.0.0/16"]),
    limited_sources: prefixList(["10.5.0.0/24", "fd00:5::/64"]),
    mesh_ranges: prefixList(["10.2.0.0/16"]),
  },
  access: [
    { sources: prefixList(["10.5.0.1/32"]), allow: [], expiresAt: undefined },
    {
      sources: prefixList(["10.5.0.2/31", "fd00:5::1/128"]),
      allow: readAccessList(["mesh/icmp", "internet:443/tcp", "10.0.0.0/8:1-9/udp", "[fd00::7]:53/sctp"])
        .allow,
      expiresAt: 1_893_456_000,
    },
  ],
};
const FOREIGN_TABLE = `table inet other {
  set banned { type ipv4_addr; elements = { 192.0.2.1 }; }
  chain forward { type filter hook forward priority 0; policy drop; }
}`;

describe("two versions of nft on one host", () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-nft-"));
  const cniFile = join(folder, "10-kilo.conflist");
  const links = new LinkRoles({ mesh: "kilo0" });

  before(() => {
    assertSandbox();
    for (const [version, path] of VERSIONS) assert.ok(run(`${path}/nft --version`).includes(version));
  });
  beforeEach(() => {
    run(`${NEW}/nft flush ruleset`);
    rmSync(cniFile, { force: true });
  });
  after(() => {
    run(`${NEW}/nft flush ruleset`);
    rmSync(folder, { recursive: true });
  });

  /** Runs the first reconcile of an agent that uses the nft in `path`. */
  async function reconcile(path: string) {
    const firewall = createFirewallDriver({ links, path });
    const host = createHost({
      links,
      device: fakeDevice("kilo0"),
      firewall,
      cni: createCniFile({ path: cniFile }),
    });
    try {
      const cni = { ranges: prefixList(["10.2.1.0/24"]), mtu: 1420 };
      const actual = await host.read();
      const changes = diffHost({ routes: [], rules: [], firewall: FIREWALL, cni }, actual, { now: 0 });
      const failures = await host.apply(changes, new AbortController().signal);
      return {
        found: actual.firewall?.sets,
        change: changes.firewall?.kind,
        failures: failures.map(({ message }) => message),
      };
    } finally {
      host.close();
    }
  }

  async function assertBothAdoptTheTable() {
    for (const [, path] of VERSIONS) {
      assert.match(run(`${path}/nft list ruleset`), /typeof ip6 daddr/);
      assert.deepEqual(await reconcile(path), { found: FIREWALL.sets, change: undefined, failures: [] });
    }
  }

  for (const [version, path] of VERSIONS) {
    test(`both read the table that the agent wrote with ${version}`, async () => {
      assert.deepEqual((await reconcile(path)).failures, []);
      await assertBothAdoptTheTable();
    });

    test(`both read the add-on table that ${version} wrote`, async (t) => {
      const nodes = prefixList(["10.1.0.1/32", "fd00:1::1/128"]);
      const sets = { ...FIREWALL.sets, via_mesh: [], overlay_direct: nodes, leader_gateways: nodes };
      const firewall = { ...FIREWALL, sets, overlayPorts: [6081, 8472] };
      const writer = createFirewallDriver({ links, path });
      t.after(() => writer.close());
      await writer.apply({ kind: "replace", firewall }, t.signal);
      for (const [, path] of VERSIONS) {
        assert.match(run(`${path}/nft list ruleset`), /snat ip6 to ip6 saddr/);
        const reader = createFirewallDriver({ links, path });
        t.after(() => reader.close());
        assert.deepEqual(await reader.read(), firewall);
        assert.deepEqual(await reader.foreignForwardDrops(), []);
      }
    });

    test(`both read the access lists that ${version} wrote`, async (t) => {
      const writer = createFirewallDriver({ links, path });
      t.after(() => writer.close());
      await writer.apply({ kind: "replace", firewall: WITH_LISTS }, t.signal);
      for (const [, path] of VERSIONS) {
        const ruleset = run(`env TZ=UTC ${path}/nft list ruleset`);
        assert.match(ruleset, /meta time >= "2030-01-01 00:00:00"/);
        assert.match(ruleset, /set metadata4 {[^}]*169\.254\.0\.0\/16/);
        const reader = createFirewallDriver({ links, path });
        t.after(() => reader.close());
        assert.deepEqual(await reader.read(), WITH_LISTS);
      }
    });

    test(`${version} notices a Peer that was moved to another list or to none`, async (t) => {
      const driver = createFirewallDriver({ links, path });
      t.after(() => driver.close());
      for (const chain of [undefined, "from_list1"]) {
        await driver.apply({ kind: "replace", firewall: WITH_LISTS }, t.signal);
        run(`${path}/nft delete element inet kilomesh from_lists4 { 10.5.0.1 }`);
        if (chain) run(`${path}/nft add element inet kilomesh from_lists4 { 10.5.0.1 : goto ${chain} }`);
        const reader = createFirewallDriver({ links, path });
        t.after(() => reader.close());
        assert.equal(await reader.read(), undefined);
      }
    });

    test(`the image's nft works alongside a named set that the host wrote with ${version}`, async (t) => {
      run(`${path}/nft ${FOREIGN_TABLE}`);
      assert.deepEqual((await reconcile(NEW)).failures, []);
      const driver = createFirewallDriver({ links, path: NEW });
      t.after(() => driver.close());
      assert.deepEqual(await driver.read(), FIREWALL);
      assert.deepEqual(await driver.foreignForwardDrops(), ["table inet other chain forward (policy drop)"]);
    });

    test(`a table whose sets ${version} declared with "type" is recognized and replaced once`, async () => {
      const earlier = renderTable(FIREWALL, { mesh: "kilo0" })
        .replace(/chain settings {[^}]*}/, "")
        .replaceAll("typeof ip daddr", "type ipv4_addr")
        .replaceAll("typeof ip6 daddr", "type ipv6_addr");
      run(`${path}/nft ${earlier}`);
      assert.deepEqual(await reconcile(NEW), { found: FIREWALL.sets, change: "replace", failures: [] });
      await assertBothAdoptTheTable();
    });
  }

  test("falls back to a here-document if nft rejects a socket as stdin", async () => {
    const refusal = `[ "$1" = -f ] && [ -S /dev/stdin ] && echo 'Error: Not a regular file: "/dev/stdin"' >&2 && exit 1`;
    writeFileSync(join(folder, "nft"), `#!/bin/sh\n${refusal}\nexec ${OLD}/nft "$@"\n`, { mode: 0o755 });
    assert.deepEqual((await reconcile(folder)).failures, []);
    await assertBothAdoptTheTable();
  });

  test("writes the table without the MSS clamp if the kernel rejects it, and then leaves it alone", async (t) => {
    // The kernel rejects a route's MSS in the input hook, as it would an expression that it lacks.
    const script = `[ "$1" = -f ] || exec ${NEW}/nft "$@"\nsed 's/forward priority -150/input priority -150/' | ${NEW}/nft -f -`;
    writeFileSync(join(folder, "nft"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    assert.deepEqual((await reconcile(folder)).failures, []);
    await assertBothAdoptTheTable();
    const driver = createFirewallDriver({ links, path: NEW });
    t.after(() => driver.close());
    assert.deepEqual(await driver.read(), { ...FIREWALL, lacksMssClamp: true });
  });

  test("recognises VPN links by their type if the kernel does not know their kinds", async (t) => {
    const script = `[ "$1" = -f ] || exec ${NEW}/nft "$@"\nsed 's/rt ipsec exists/& unknown/' | ${NEW}/nft -f -`;
    writeFileSync(join(folder, "nft"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    assert.deepEqual((await reconcile(folder)).failures, []);
    await assertBothAdoptTheTable();
    const driver = createFirewallDriver({ links, path: NEW });
    t.after(() => driver.close());
    assert.deepEqual(await driver.read(), { ...FIREWALL, lacksLinkKinds: true });
  });

  test("denies a Peer that expires if the kernel cannot match the time", async (t) => {
    const script = `[ "$1" = -f ] || exec ${NEW}/nft "$@"\nsed 's/meta time/& unknown/' | ${NEW}/nft -f -`;
    writeFileSync(join(folder, "nft"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const writer = createFirewallDriver({ links, path: folder });
    t.after(() => writer.close());
    await writer.apply({ kind: "replace", firewall: WITH_LISTS }, t.signal);
    const rules = run(`${NEW}/nft list chain inet kilomesh from_list1`).match(/goto \w+/g);
    assert.deepEqual(rules, ["goto access_denied"]);
    const reader = createFirewallDriver({ links, path: NEW });
    t.after(() => reader.close());
    assert.deepEqual(await reader.read(), { ...WITH_LISTS, lacksTime: true });
  });

  test("adds the MSS clamp to the table of an older agent once", async () => {
    await reconcile(NEW);
    for (const chain of ["settings", "mss_forward", "mss_clamp"])
      run(`${NEW}/nft delete chain inet kilomesh ${chain}`);
    assert.deepEqual(await reconcile(OLD), { found: FIREWALL.sets, change: "replace", failures: [] });
    await assertBothAdoptTheTable();
    for (const [, path] of VERSIONS) assert.match(run(`${path}/nft list ruleset`), /maxseg size set rt mtu/);
  });

  test("reports a crash of nft and does not write the CNI file", async () => {
    run(`${NEW}/nft ${FOREIGN_TABLE}`);
    assert.match((await reconcile(OLD)).failures.join(), /nft -f -: it crashed \(SIGSEGV\); it may be older/);
    assert.equal(existsSync(cniFile), false);
  });

  test("does not mistake a crash while listing for an empty ruleset", async (t) => {
    writeFileSync(join(folder, "nft"), `#!/bin/sh\n[ "$1" = -f ] || kill -KILL $$\nexec ${NEW}/nft "$@"\n`, {
      mode: 0o755,
    });
    assert.match(
      (await reconcile(folder)).failures.join(),
      /list table inet kilomesh: it crashed \(SIGKILL\)$/,
    );
    assert.equal(existsSync(cniFile), true, "the table was still written");
    const driver = createFirewallDriver({ links, path: folder });
    t.after(() => driver.close());
    await assert.rejects(driver.remove(), { code: "FIREWALL_CRASHED" });
    await assert.rejects(driver.foreignForwardDrops(), { code: "FIREWALL_CRASHED" });
  });
});
