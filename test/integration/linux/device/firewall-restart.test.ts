/** What an agent that starts anew finds of its table. */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { firewallWith } from "../../../../src/linux/firewall/compliance.test-kit.ts";
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { LinkRoles } from "../../../../src/linux/link-names.ts";
import { assertSandbox, run } from "./sandbox.ts";

const signal = new AbortController().signal;

before(() => {
  assertSandbox();
  run("nft flush ruleset");
});

test("a restarted agent of a node that does not lead wrote its table anew: it had looked at it before it knew its private link", async () => {
  const firewall = firewallWith({ remote_internal: ["10.1.0.7/32"] }, "private");
  const first = createFirewallDriver({ links: new LinkRoles({ mesh: "kilo0", private: "eth0" }) });
  await first.apply({ kind: "replace", firewall }, signal);
  first.close();

  const links = new LinkRoles({ mesh: "kilo0" });
  const second = createFirewallDriver({ links });
  assert.equal(await second.read(), undefined, "no link of this host is the one of the guard");
  links.set("private", "eth0");
  assert.deepEqual(await second.read(), firewall);
  await second.remove();
  second.close();
});
