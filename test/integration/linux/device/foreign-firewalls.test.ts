/** Foreign firewalls that drop forwarded packets, and the usual fixes for them. */
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, test } from "node:test";
import { parseAddress } from "../../../../src/ip/index.ts";
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { LinkRoles } from "../../../../src/linux/links/roles.ts";
import type { ForwardedPacket } from "../../../../src/mesh/index.ts";
import { assertSandbox, run } from "./sandbox.ts";

describe("detection of foreign firewalls that drop mesh traffic", () => {
  before(assertSandbox);
  beforeEach(() => run("nft flush ruleset"));
  after(() => run("nft flush ruleset"));

  const [own, other, laptop] = ["10.42.1.0", "10.42.2.0", "10.5.0.1"].map((text) => parseAddress(text));
  assert.ok(own && other && laptop);
  const packets: ForwardedPacket[] = [
    { from: own, to: other, output: "mesh" },
    { from: other, to: own, input: "mesh" },
  ];
  const remedies = {
    "by link": ["-i kilo0", "-o kilo0"],
    "by pod CIDR": ["-s 10.42.0.0/16", "-d 10.42.0.0/16"],
    "with a comment": ["-s 10.42.0.0/16 -m comment --comment pods"],
  };
  for (const [name, rules] of Object.entries(remedies)) {
    test(`recognizes an accept rule in DOCKER-USER ${name}`, async () => {
      const driver = createDriver();
      run("iptables-nft -P FORWARD DROP");
      run("iptables-nft -N DOCKER-USER");
      run("iptables-nft -A FORWARD -j DOCKER-USER");
      run("iptables-nft -A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT");
      run("iptables-nft -A FORWARD -i docker0 -j ACCEPT");
      run("iptables-nft -A FORWARD -s 172.17.0.0/16 -j ACCEPT");
      const drops = ["table ip filter chain FORWARD (policy drop)"];
      assert.deepEqual(await driver.foreignForwardDrops(packets), drops);
      for (const rule of rules) run(`iptables-nft -I DOCKER-USER ${rule} -j ACCEPT`);
      assert.deepEqual(await driver.foreignForwardDrops(packets), []);
      assert.deepEqual(await driver.foreignForwardDrops([{ from: laptop, to: laptop }]), drops);
      driver.close();
    });
  }

  test("reports a final reject rule, as on CentOS, unless an accept rule precedes it", async () => {
    const driver = createDriver();
    run("iptables-nft -A FORWARD -j REJECT --reject-with icmp-host-prohibited");
    run("iptables-nft -A FORWARD -s 10.42.0.0/16 -j ACCEPT");
    const drops = ["table ip filter chain FORWARD (a rule drops or rejects them)"];
    assert.deepEqual(await driver.foreignForwardDrops(packets), drops);
    run("iptables-nft -I FORWARD -s 10.42.0.0/16 -j ACCEPT");
    assert.deepEqual(await driver.foreignForwardDrops(packets), []);
    driver.close();
  });

  test("reports firewalld unless the pods are in its trusted zone", async () => {
    const driver = createDriver();
    const zones = (pods: string) => `table inet firewalld {
      chain trusted { accept; }
      chain zones { ip saddr ${pods} goto trusted; }
      chain forward {
        type filter hook forward priority 10; policy accept;
        ct state { established, related } accept
        iifname "lo" accept
        ct state invalid drop
        jump zones
        reject with icmpx type admin-prohibited
      }
    }`;
    run("nft -f -", zones("10.9.0.0/16"));
    assert.equal((await driver.foreignForwardDrops(packets)).length, 1);
    run("nft flush ruleset");
    run("nft -f -", zones("{ 10.9.0.0/16, 10.42.0.0-10.42.9.255 }"));
    assert.deepEqual(await driver.foreignForwardDrops(packets), []);
    driver.close();
  });

  test("ignores an IPv6 drop for an IPv4 mesh", async () => {
    const driver = createDriver();
    run("ip6tables-nft -P FORWARD DROP");
    assert.deepEqual(await driver.foreignForwardDrops(packets), []);
    driver.close();
  });
});

function createDriver() {
  return createFirewallDriver({ links: new LinkRoles({ mesh: "kilo0" }) });
}
