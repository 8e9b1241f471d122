/** The routes and rules of other programs, and the bypasses that are planned for them, on a real kernel. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { createHost, type HostDriver, LinkRoles } from "../../../../src/linux/index.ts";
import { CREATE_LINK, NO_CHANGES } from "../../../../src/linux/testing/host-fixtures.test-kit.ts";
import { createMemoryFirewall } from "../../../../src/linux/testing/index.ts";
import { address, planInput, twoLocations } from "../../../../src/mesh/fixtures.test-kit.ts";
import { describeForeignRouting, diffHost, isEmptyChange, planHost } from "../../../../src/mesh/index.ts";
import { fakeDevice } from "./fake-device.ts";
import {
  createUplink,
  emptyNamespace,
  ip,
  ipBatch,
  listenTo,
  requireFreshNamespace,
  until,
} from "./namespace.ts";

const signal = new AbortController().signal;
requireFreshNamespace();

const NODES = twoLocations({
  a1: { internalIP: "10.0.0.1/24", podCIDRs: ["10.244.0.0/24", "fd44::/64"] },
  b1: { podCIDRs: ["10.244.2.0/24", "fd44:2::/64"] },
}).filter(({ metadata }) => metadata.name !== "a2");

const ownRules = () =>
  ["-4", "-6"].flatMap((family) => ip(`${family} rule list`).match(/.* proto 171/g) ?? []);

describe("beside other programs' routing", () => {
  let host: HostDriver;

  /** Applies the planned routes and rules. Resolves to whether any had to change. */
  async function reconcile(): Promise<boolean> {
    const { foreign, links } = await host.facts();
    const addresses = [address("10.0.0.1"), address("fd00::1")];
    const own = { ...describeForeignRouting(foreign, links, (name) => name === "kilo0"), addresses };
    const { routes, rules } = planHost(planInput("a1", { nodes: NODES, own })).state;
    const changes = diffHost({ routes, rules }, await host.read(), { now: 0, previous: undefined });
    assert.deepEqual(await host.apply(changes, signal), []);
    return !isEmptyChange(changes);
  }

  beforeEach(async () => {
    createUplink();
    // The plan uses this address as the source of its IPv6 routes.
    ip("address add fd44::1/128 dev eth0 nodad");
    ipBatch(["route add default via 10.0.0.9 table 100", "route add ::/0 via fd00::9 table 100"]);
    host = createHost({
      links: new LinkRoles({ mesh: "kilo0", private: "eth0" }),
      device: fakeDevice("kilo0"),
      firewall: createMemoryFirewall(),
    });
    await host.apply({ ...NO_CHANGES, mesh: CREATE_LINK }, signal);
  });

  afterEach(async () => {
    await host.removeEverything();
    host.close();
    for (const family of ["-4", "-6"]) ip(`${family} rule flush table 100`);
    emptyNamespace();
  });

  it("sends only mesh destinations past source routing, in both families, for as long as it exists", async () => {
    ip("rule add from 10.0.0.1 lookup 100 priority 30400");
    ip("-6 rule add from fd00::1 lookup 100 priority 30400");
    await reconcile();
    assert.equal(await reconcile(), false);
    for (const to of ["10.244.2.5", "10.0.2.1"])
      assert.match(ip(`route get ${to} from 10.0.0.1`), /dev kilo0/);
    assert.match(ip("route get fd44:2::5 from fd00::1"), /dev kilo0/);
    for (const to of ["10.0.0.77", "10.0.2.2", "10.200.0.1"])
      assert.match(ip(`route get ${to} from 10.0.0.1`), /table 100/);
    assert.match(ip("route get fd44:1::5 from fd00::1"), /table 100/);

    // Without a priority, the rule goes before all of ours.
    ip("rule add not fwmark 7 lookup 100");
    await reconcile();
    assert.match(ip("route get 10.244.2.5"), /dev kilo0/);

    for (const family of ["-4", "-6"]) ip(`${family} rule flush table 100`);
    await reconcile();
    assert.deepEqual(ownRules(), []);
  });

  it("adds bypasses that can be removed without naming their suppress_prefixlength, as releases do", async () => {
    ip("rule add iif eth0 lookup 100 priority 200");
    await reconcile();
    assert.equal(await reconcile(), false);
    const { rules } = await host.read();
    assert.ok(rules.length > 0 && ownRules().every((line) => line.includes("iif eth0")));
    const removeRules = rules.map((rule) => ({ ...rule, suppressLength: undefined }));
    assert.deepEqual(await host.apply({ ...NO_CHANGES, removeRules }, signal), []);
    assert.deepEqual(ownRules(), []);
  });

  it("reads the selectors that a bypass cannot repeat", async () => {
    const selectors = [
      "fwmark 1",
      "oif eth0",
      "uidrange 5-6",
      "ipproto tcp",
      "tos 0x10",
      "not from 10.0.0.1",
    ];
    ipBatch(selectors.map((selector, i) => `rule add ${selector} lookup 100 priority ${10 + i}`));
    const rules = (await host.facts()).foreign.rules.filter(({ table }) => table === 100);
    assert.deepEqual(
      rules.map(({ otherSelector }) => otherSelector),
      selectors.map((selector) => selector.split(" ")[0]),
    );
  });

  it("limits the routes of one protocol, without hiding those of another", async () => {
    const many = Array.from(
      { length: 5_100 },
      (_, i) => `route add 9.${i >> 8}.${i & 255}.0/24 dev eth0 proto bgp`,
    );
    ipBatch([...many, "route add 192.168.0.0/16 via 10.0.0.9"]);
    const texts = (await host.facts()).foreign.routes.map(({ destination }) => destination.text);
    assert.equal(texts.filter((text) => text.startsWith("9.")).length, 5_000);
    assert.ok(texts.includes("192.168.0.0/16"));
  });

  it("prefers an IPv6 default route with a low metric to one with the kernel's default", async () => {
    ipBatch(["route del default", "route add ::/0 via fd00::7", "route add ::/0 via fd00::8 metric 100"]);
    assert.equal((await host.facts()).defaultRoute?.gateway?.text, "fd00::8");
  });

  it("reports a new rule, and a new route near the mesh's", async () => {
    const kinds = listenTo(host);
    await reconcile();
    for (const command of ["rule add lookup 100 priority 200", "route add 10.244.2.128/25 via 10.0.0.9"]) {
      kinds.length = 0;
      ip(command);
      await until(command, () => kinds.includes("foreign"));
    }
  });
});
