/** A pod sends before kg's table exists, as after a reboot. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { LinkRoles } from "../../../../src/linux/links/roles.ts";
import { firewallWith } from "../../../../src/linux/testing/firewall-compliance.test-kit.ts";
import { assertSandbox, run } from "./sandbox.ts";

const POD = { 4: "10.2.1.2", 6: "fd00:2::2" };

/** Creates the entry of a flow from the pod that has not been translated. */
function track(to: string, protocol: string, status = "UNSET"): void {
  const from = POD[to.includes(":") ? 6 : 4];
  run(`conntrack -I -s ${from} -d ${to} -p ${protocol} -t 100 -u ${status}`);
}

test("the first table deletes the entries of flows that need masquerading, and no others", async (t) => {
  assertSandbox();
  const udp = (port: number) => `udp --sport ${port} --dport 53`;
  track("203.0.113.2", udp(1001));
  track("2001:db8::2", udp(1002));
  track("203.0.113.2", "tcp --sport 1003 --dport 80 --state SYN_SENT");
  track("203.0.113.2", "icmp --icmp-type 8 --icmp-code 0 --icmp-id 1004");
  track("203.0.113.2", `${udp(1005)} --zone 7`);
  run(`conntrack -I -s 10.2.9.2 -d 10.0.1.100 -p ${udp(1006)} -t 100`);
  // An answered flow, one within the mesh, one that is masqueraded already, and one that is not the mesh's.
  track("203.0.113.2", udp(2001), "SEEN_REPLY");
  track("10.2.9.2", udp(2002));
  track("203.0.113.2", `${udp(2003)} --src-nat 203.0.113.1`);
  run(`conntrack -I -s 172.17.0.2 -d 203.0.113.2 -p ${udp(2004)} -t 100`);

  const driver = createFirewallDriver({ links: new LinkRoles({ mesh: "kilo0" }), onWarning: assert.fail });
  t.after(() => driver.close());
  const firewall = firewallWith({
    masquerade_from: ["10.2.1.0/24", "fd00:2::/64"],
    keep_source: ["10.2.0.0/16"],
    location_ips: ["10.0.1.0/24"],
  });
  await driver.apply({ kind: "replace", firewall }, new AbortController().signal);

  const listing = run("conntrack -L -f ipv4") + run("conntrack -L -f ipv6");
  const left = new Set(listing.match(/(?<=(sport|id)=)\d{4}\b/g));
  assert.deepEqual([...left].sort(), ["2001", "2002", "2003", "2004"]);
});
