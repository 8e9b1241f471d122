/** How a restarted agent recognizes its nftables table. */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { LinkRoles } from "../../../../src/linux/links/roles.ts";
import { firewallWith } from "../../../../src/linux/testing/firewall-compliance.test-kit.ts";
import { assertSandbox, run } from "./sandbox.ts";

const signal = new AbortController().signal;

before(() => {
  assertSandbox();
  run("nft flush ruleset");
});

test("a restarted follower recognizes its table once it has discovered its private link", async () => {
  const firewall = firewallWith({ remote_internal: ["10.1.0.7/32"] }, "private");
  const first = createFirewallDriver({ links: new LinkRoles({ mesh: "kilo0", private: "eth0" }) });
  await first.apply({ kind: "replace", firewall }, signal);
  first.close();

  const links = new LinkRoles({ mesh: "kilo0" });
  const second = createFirewallDriver({ links });
  assert.deepEqual(await second.read(), { ...firewall, outdated: true }, "the private link has no role yet");
  links.set("private", "eth0");
  assert.deepEqual(await second.read(), firewall);
  await second.remove();
  second.close();
});
