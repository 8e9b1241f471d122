/** The firewall driver on a real kernel: the compliance suite, drift and foreign firewalls. */
import assert from "node:assert/strict";
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { mergePrefixes } from "../../../../src/ip/index.ts";
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { LinkRoles } from "../../../../src/linux/links/roles.ts";
import {
  firewallCompliance,
  firewallWith,
  prefixList,
  setChange,
} from "../../../../src/linux/testing/firewall-compliance.test-kit.ts";
import { type Firewall, SET_NAMES } from "../../../../src/mesh/index.ts";
import { assertSandbox, run } from "./sandbox.ts";

const signal = new AbortController().signal;
const folder = mkdtempSync(join(tmpdir(), "kilomesh-nft-"));
const log = join(folder, "log");
const competingWrite = join(folder, "disturbance");

/**
 * Installs an nft wrapper that logs its arguments, and can run a competing write just before the real one.
 */
function installNftWrapper(): void {
  const nft = join(folder, "nft");
  const script = `#!/bin/sh
echo "$*" >> ${log}
if [ "$1" = -f ] && [ -e ${competingWrite} ]; then sh ${competingWrite}; rm ${competingWrite}; fi
cat | /usr/sbin/nft "$@"
`;
  writeFileSync(nft, script);
  chmodSync(nft, 0o755);
}

function calls(): string[] {
  return existsSync(log) ? readFileSync(log, "utf8").split("\n").slice(0, -1) : [];
}

/** Slightly longer than the debounce delay for foreign changes. */
const FOREIGN_DEBOUNCE_MS = 2_200;

function createDriver(links = new LinkRoles({ mesh: "kilo0" })) {
  rmSync(log, { force: true });
  return createFirewallDriver({ links, path: folder });
}

describe("nftables on a real kernel", () => {
  before(() => {
    assertSandbox();
    installNftWrapper();
  });
  beforeEach(() => run("nft flush ruleset"));
  after(() => {
    run("nft flush ruleset");
    rmSync(folder, { recursive: true });
  });

  firewallCompliance("nftables", () => ({
    driver: createDriver(),
    mutations: () => calls().filter((call) => call === "-f -").length,
    flush: async () => {
      run("nft flush ruleset");
      await sleep(30);
    },
    dropForwarded: async () => {
      run("iptables-nft -P FORWARD DROP");
      await sleep(FOREIGN_DEBOUNCE_MS);
    },
  }));

  const sample = firewallWith(
    {
      masquerade_from: ["10.2.0.0/24"],
      keep_source: ["10.2.0.0/16"],
      location_ips: ["10.8.0.0/24"],
      remote_internal: ["10.1.0.7/32"],
    },
    "mesh",
  );

  test("serves repeated reads from its cache without running nft", async () => {
    const driver = createDriver();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    for (let attempt = 0; attempt < 10; attempt++) assert.deepEqual(await driver.read(), sample);
    assert.deepEqual(calls(), ["-f -"]);
    driver.close();
  });

  test("a new agent recognizes its table with one listing", async () => {
    const first = createDriver();
    await first.apply({ kind: "replace", firewall: sample }, signal);
    first.close();
    const second = createDriver();
    assert.deepEqual(await second.read(), sample);
    assert.deepEqual(calls(), ["-j list table inet kilomesh"]);
    second.close();
  });

  test("the number of rules does not grow with the mesh, and masquerading stays last", async () => {
    const driver = createDriver();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    const few = rules();
    const texts = Array.from({ length: 2000 }, (_, index) => `10.${64 + (index >> 8)}.${index & 255}.0/25`);
    await driver.apply(
      { kind: "elements", sets: [{ set: "keep_source", add: prefixList(texts), remove: [] }] },
      signal,
    );
    assert.deepEqual(rules(), few);
    assert.equal((await driver.read())?.sets.keep_source.length, 2001);
    const nat = few.filter((line) => /return|masquerade/.test(line) && !line.includes("maxseg"));
    assert.ok(nat[0]?.includes("return"));
    assert.ok(nat.slice(1).every((line) => line.includes("masquerade")));
    driver.close();
  });

  test("writes no IPv6 rule without an IPv6 prefix", async () => {
    const driver = createDriver();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    assert.ok(!rules().some((line) => line.includes("ip6")));
    driver.close();
  });

  const DRIFT: readonly { what: string; line: string; result: "changed" | "sets" }[] = [
    { what: "a rule is deleted", line: "nft flush chain inet kilomesh barrier", result: "changed" },
    { what: "a chain is deleted", line: "nft delete chain inet kilomesh barrier", result: "changed" },
    { what: "a rule is added", line: "nft add rule inet kilomesh postrouting accept", result: "changed" },
    {
      what: "a rule is inserted",
      line: "nft insert rule inet kilomesh postrouting accept",
      result: "changed",
    },
    { what: "a chain is added", line: "nft add chain inet kilomesh mine", result: "changed" },
    {
      what: "a policy is changed",
      line: "nft chain inet kilomesh barrier { policy drop ; }",
      result: "changed",
    },
    {
      what: "the table is made dormant",
      line: "nft add table inet kilomesh { flags dormant ; }",
      result: "changed",
    },
    { what: "the table is deleted", line: "nft delete table inet kilomesh", result: "changed" },
    { what: "the ruleset is flushed", line: "nft flush ruleset", result: "changed" },
    { what: "a set is flushed", line: "nft flush set inet kilomesh keep_source4", result: "sets" },
    {
      what: "an element is added",
      line: "nft add element inet kilomesh keep_source4 { 9.9.9.9 }",
      result: "sets",
    },
  ];

  for (const { what, line, result } of DRIFT) {
    test(`reports and repairs drift when ${what}`, async () => {
      const driver = createDriver();
      let reported = 0;
      driver.watch(() => reported++);
      await driver.apply({ kind: "replace", firewall: sample }, signal);
      run(line);
      await sleep(30);
      assert.equal(reported, 1);
      const seen = await driver.read();
      if (result === "changed") assert.equal(seen, undefined);
      else assert.notDeepEqual(seen, sample);
      await driver.apply({ kind: "replace", firewall: sample }, signal);
      assert.deepEqual(await driver.read(), sample);
      assert.deepEqual(await readWithNewDriver(), sample);
      assert.equal(reported, 1, "the repair is not reported as drift");
      driver.close();
    });
  }

  test("does not report changes to other tables", async () => {
    const driver = createDriver();
    let reported = 0;
    driver.watch(() => reported++);
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    run("nft add table inet other");
    run("nft add table ip kilomesh");
    await sleep(30);
    assert.equal(reported, 0);
    driver.close();
  });

  test("reports a concurrent external write and lists the table again", async () => {
    const driver = createDriver();
    let reported = 0;
    driver.watch(() => reported++);
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    writeFileSync(competingWrite, "nft add element inet kilomesh keep_source4 { 9.9.9.9 }");
    const add = prefixList(["10.7.0.0/24"]);
    await driver.apply({ kind: "elements", sets: [{ set: "keep_source", add, remove: [] }] }, signal);
    assert.equal(reported, 1);
    const seen = await driver.read();
    assert.ok(seen?.sets.keep_source.some((prefix) => prefix.text === "9.9.9.9/32"));
    driver.close();
  });

  test("treats the table as outdated when a role moves to another link", async () => {
    const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
    const driver = createDriver(links);
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    assert.deepEqual(await driver.read(), sample);
    for (const name of ["eth1", undefined]) {
      links.set("private", name);
      assert.deepEqual(await driver.read(), { ...sample, outdated: true });
      await driver.apply({ kind: "replace", firewall: sample }, signal);
      assert.equal(rules().join().includes("eth1"), name !== undefined);
      assert.deepEqual(await driver.read(), sample);
    }
    driver.close();
  });

  test("the kernel holds the requested elements after each of a series of random changes", async () => {
    const driver = createDriver();
    let state = firewallWith({});
    await driver.apply({ kind: "replace", firewall: state }, signal);
    const random = generator(42);
    for (let step = 0; step < 40; step++) {
      const sets = Object.fromEntries(
        SET_NAMES.map((name) => [
          name,
          random() < 0.5 ? state.sets[name] : mergePrefixes(randomPrefixes(random)),
        ]),
      ) as Firewall["sets"];
      const next: Firewall = { sets };
      await driver.apply(
        { kind: "elements", sets: SET_NAMES.map((set) => setChange(set, state, next)) },
        signal,
      );
      assert.deepEqual(await readWithNewDriver(), next);
      state = next;
    }
    const whole = calls().filter((call) => call === "-f -").length;
    assert.ok(whole <= 41, "no step fell back to replacing the table");
    driver.close();
  });

  test("adds many elements in several transactions, and removes them by replacing the table", async (t) => {
    const driver = createDriver();
    t.after(() => driver.close());
    const addresses = Array.from({ length: 5000 }, (_, at) => `172.16.${at >> 7}.${(at & 127) * 2}/32`);
    const [empty, large] = [firewallWith({}), firewallWith({ keep_source: addresses })];
    await driver.apply({ kind: "replace", firewall: empty }, signal);
    await driver.apply({ kind: "elements", sets: [setChange("keep_source", empty, large)] }, signal);
    assert.equal(calls().filter((call) => call === "-f -").length, 1 + 3);
    assert.deepEqual(await readWithNewDriver(), large);
    // The heading has the table's handle, which changes only when the table is replaced.
    const heading = () => run("nft -a list table inet kilomesh").split("\n")[0];
    const before = heading();
    await driver.apply({ kind: "elements", sets: [setChange("keep_source", large, empty)] }, signal);
    assert.notEqual(heading(), before);
    assert.deepEqual(await readWithNewDriver(), empty);
  });

  test("reports the error of a rejected transaction", async () => {
    const broken = join(folder, "broken");
    rmSync(broken, { recursive: true, force: true });
    run(`mkdir ${broken}`);
    writeFileSync(
      join(broken, "nft"),
      "#!/bin/sh\ncat > /dev/null\necho 'Error: Operation not permitted' >&2\nexit 1\n",
    );
    chmodSync(join(broken, "nft"), 0o755);
    const driver = createFirewallDriver({ links: new LinkRoles({ mesh: "kilo0" }), path: broken });
    await assert.rejects(driver.apply({ kind: "replace", firewall: sample }, signal), {
      code: "FIREWALL_REFUSED",
      message: "cannot write nftables table inet kilomesh: Error: Operation not permitted",
    });
    driver.close();
  });

  test("reports changes to foreign forward chains, but not kube-proxy's routine changes", async () => {
    run("iptables-nft -A FORWARD -j ACCEPT");
    const driver = createDriver();
    let reported = 0;
    driver.watchForeign(() => reported++);
    assert.deepEqual(await driver.foreignForwardDrops(), []);
    run("iptables-nft -t nat -N KUBE-SERVICES");
    run("iptables-nft -t nat -A KUBE-SERVICES -j ACCEPT");
    await sleep(FOREIGN_DEBOUNCE_MS);
    assert.equal(reported, 1, "a new table");
    reported = 0;
    run("iptables-nft -N KUBE-FORWARD");
    run("iptables-nft -A KUBE-FORWARD -j DROP");
    run("iptables-nft -t nat -F KUBE-SERVICES");
    run("iptables-nft -t nat -X KUBE-SERVICES");
    await sleep(FOREIGN_DEBOUNCE_MS);
    assert.equal(reported, 0);
    run("iptables-nft -I FORWARD -j DROP");
    await sleep(FOREIGN_DEBOUNCE_MS);
    assert.equal(reported, 1);
    assert.deepEqual(await driver.foreignForwardDrops(), [
      "table ip filter chain FORWARD (a rule drops or rejects them)",
    ]);
    run("nft delete table ip filter");
    await sleep(FOREIGN_DEBOUNCE_MS);
    assert.equal(reported, 2);
    assert.deepEqual(await driver.foreignForwardDrops(), []);
    driver.close();
  });

  test("finds foreign chains that drop all forwarded packets", async () => {
    const driver = createDriver();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    assert.deepEqual(await driver.foreignForwardDrops(), []);
    run("iptables-nft -P FORWARD DROP");
    run(
      "nft -f -",
      "table inet fw { chain forwarded { type filter hook forward priority 10; policy accept; ct state established accept; counter reject; }; }",
    );
    run(
      "nft -f -",
      "table inet calm { chain forwarded { type filter hook forward priority 10; policy accept; ip daddr 1.2.3.4 drop; }; }",
    );
    assert.deepEqual(await driver.foreignForwardDrops(), [
      "table ip filter chain FORWARD (policy drop)",
      "table inet fw chain forwarded (a rule drops or rejects them)",
    ]);
    driver.close();
  });
});

/** Reads the table with a new driver, which has no cache. */
async function readWithNewDriver(): Promise<Firewall | undefined> {
  const driver = createFirewallDriver({ links: new LinkRoles({ mesh: "kilo0" }) });
  const seen = await driver.read();
  driver.close();
  return seen;
}

/** The rules of kg's table as nft prints them, without counters. */
function rules(): string[] {
  const lines = run("nft list table inet kilomesh").split("\n");
  return lines
    .filter((line) => line.includes("comment"))
    .map((line) => line.replace(/packets \d+ bytes \d+/, ""));
}

function randomPrefixes(random: () => number): ReturnType<typeof prefixList> {
  const count = Math.floor(random() * 12);
  return prefixList(
    Array.from({ length: count }, () => {
      const length = 20 + Math.floor(random() * 13);
      const family6 = random() < 0.2;
      const byte = (): number => Math.floor(random() * 4);
      return family6 ? `fd00::${byte()}:${byte()}/${length + 90}` : `10.0.${byte()}.${byte() * 64}/${length}`;
    }),
  );
}

/** A seeded random number generator (mulberry32), so that failures are reproducible. */
function generator(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4294967296;
  };
}
