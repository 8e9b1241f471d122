import assert from "node:assert/strict";
import { test } from "node:test";
import { applyToFirewall } from "../../mesh/index.ts";
import { firewallWith, prefixList } from "../testing/firewall-compliance.test-kit.ts";
import { renderElements, renderTable } from "./render.ts";

const LINKS = { mesh: "kilo0", private: "eth0" };

/** Splits into lines and strips the rule digests. */
function text(rendered: string): string[] {
  return rendered.replaceAll(/ \[[0-9a-f]{8}\]/g, "").split("\n");
}

test("renders the whole of a table without the barrier", () => {
  const firewall = firewallWith({
    masquerade_from: ["10.2.0.0/24"],
    keep_source: ["10.4.0.0/16", "10.2.0.0/16"],
    location_ips: ["10.0.1.0/24"],
    location_nodes: ["10.0.1.1/32"],
    remote_internal: ["10.1.0.7/32"],
    absent_internal: ["10.1.0.9/32"],
  });
  assert.deepEqual(text(renderTable(firewall, LINKS)), [
    "add table inet kilomesh",
    "delete table inet kilomesh",
    "table inet kilomesh {",
    ...set("masquerade_from4", "ipv4", "10.2.0.0/24"),
    ...set("masquerade_from6", "ipv6"),
    ...set("keep_source4", "ipv4", "10.2.0.0/16, 10.4.0.0/16"),
    ...set("keep_source6", "ipv6"),
    ...set("location_ips4", "ipv4", "10.0.1.0/24"),
    ...set("location_ips6", "ipv6"),
    ...set("location_nodes4", "ipv4", "10.0.1.1/32"),
    ...set("location_nodes6", "ipv6"),
    ...set("remote_internal4", "ipv4", "10.1.0.7/32"),
    ...set("remote_internal6", "ipv6"),
    ...set("absent_internal4", "ipv4", "10.1.0.9/32"),
    ...set("absent_internal6", "ipv6"),
    "  chain settings {",
    '    continue comment "kilomesh: meshLink kilo0"',
    '    continue comment "kilomesh: privateLink eth0"',
    "  }",
    "  chain postrouting {",
    "    type nat hook postrouting priority 100; policy accept;",
    '    ip daddr @keep_source4 return comment "kilomesh: known destinations see the true source"',
    '    ip saddr @masquerade_from4 masquerade fully-random comment "kilomesh: own pods and peers to the outside"',
    '    ip daddr @location_ips4 ip saddr != @location_nodes4 fib saddr . oif type != local masquerade fully-random comment "kilomesh: others to this location"',
    "  }",
    "  chain mss_clamp {",
    ...["iifname", "oifname"].map(
      (side) =>
        `    ${side} "kilo0" meta nfproto ipv6 tcp option maxseg size set rt mtu tcp option maxseg size 1220 tcp option maxseg size set 1076 comment "kilomesh: leave room at the IPv6 minimum"`,
    ),
    ...["kilo0", "kilo-*", "kube-bridge"].flatMap((link) => [
      `    iifname "${link}" tcp option maxseg size set rt mtu return comment "kilomesh: clamp the MSS on input"`,
      `    oifname "${link}" tcp option maxseg size set rt mtu return comment "kilomesh: clamp the MSS on output"`,
    ]),
    "  }",
    "  chain mss_forward {",
    "    type filter hook forward priority -150; policy accept;",
    '    tcp flags & (syn | rst) == syn jump mss_clamp comment "kilomesh: TCP handshakes"',
    "  }",
    "}",
    "add table inet kilomesh_vxlan",
    "delete table inet kilomesh_vxlan",
    "",
  ]);
});

function set(name: string, type: string, elements?: string): string[] {
  const list = elements === undefined ? [] : [`    elements = { ${elements} }`];
  return [
    `  set ${name} {`,
    `    typeof ${type === "ipv4" ? "ip" : "ip6"} daddr`,
    "    flags interval",
    ...list,
    "  }",
  ];
}

test("accepts IPIP packets for a node's internal IP only from nodes of the same location", () => {
  const firewall = {
    ...firewallWith({ location_nodes: ["10.0.1.1/32"] }, "mesh"),
    guardsTunnel: true,
  } as const;
  const lines = text(renderTable(firewall, LINKS));
  const at = lines.indexOf("  chain input {");
  assert.deepEqual(lines.slice(at + 1, at + 4), [
    "    type filter hook input priority 0; policy accept;",
    '    ip protocol 4 ip daddr @location_nodes4 ip saddr != @location_nodes4 counter drop comment "kilomesh: encapsulated packets of strangers"',
    "  }",
  ]);
});

test("masquerades the location's nodes before the keep_source rule can match", () => {
  const firewall = {
    ...firewallWith({ location_nodes: ["10.0.1.1/32"] }, "mesh"),
    hidesNodes: true,
  } as const;
  const lines = text(renderTable(firewall, LINKS));
  const at = lines.indexOf("  chain postrouting {");
  assert.equal(
    lines[at + 2],
    '    ip saddr @location_nodes4 oifname "kilo0" masquerade fully-random comment "kilomesh: nodes whose addresses are not known elsewhere"',
  );
});

test("marks replies to requests that bypassed the leader as untracked", () => {
  const firewall = {
    ...firewallWith({ location_nodes: ["10.0.1.1/32"] }, "mesh"),
    seesHalves: true,
  } as const;
  const lines = text(renderTable(firewall, LINKS));
  const at = lines.indexOf("  chain prerouting {");
  assert.deepEqual(lines.slice(at + 1, at + 4), [
    "    type filter hook prerouting priority -150; policy accept;",
    '    iifname "kilo0" ip saddr != @keep_source4 ip daddr @location_nodes4 fib daddr type != local ct state invalid notrack comment "kilomesh: answers to what did not pass here"',
    "  }",
  ]);
});

test("the number of lines does not depend on the size of the mesh", () => {
  const many = Array.from({ length: 500 }, (_, index) => `10.${index >> 4}.${(index & 15) * 16}.0/24`);
  const lines = (texts: string[]) =>
    text(renderTable(firewallWith({ keep_source: texts }, "mesh"), LINKS)).length;
  assert.equal(lines(many), lines(["10.0.0.0/8"]));
});

test("renders IPv6 rules only if a set has an IPv6 prefix", () => {
  const rules = (texts: string[]) =>
    text(renderTable(firewallWith({ keep_source: texts }, "mesh"), LINKS)).filter(
      (line) => line.includes("ip6 ") && !line.includes("typeof"),
    );
  assert.equal(rules(["10.0.0.0/8"]).length, 0);
  assert.notEqual(rules(["10.0.0.0/8", "fd00::/8"]).length, 0);
});

test("renders element changes as one transaction, with removals first", () => {
  const changes = [
    {
      set: "keep_source" as const,
      add: prefixList(["10.0.0.0/23", "fd00::/64"]),
      remove: prefixList(["10.0.0.0/24"]),
    },
    { set: "location_ips" as const, add: [], remove: prefixList(["10.9.0.0/24"]) },
  ];
  assert.deepEqual(renderElements(changes).split("\n"), [
    "delete element inet kilomesh keep_source4 { 10.0.0.0/24 }",
    "delete element inet kilomesh location_ips4 { 10.9.0.0/24 }",
    "add element inet kilomesh keep_source4 { 10.0.0.0/23 }",
    "add element inet kilomesh keep_source6 { fd00::/64 }",
    "",
  ]);
  const before = firewallWith({ keep_source: ["10.0.0.0/24"], location_ips: ["10.9.0.0/24"] }, "mesh");
  assert.deepEqual(
    applyToFirewall(before, changes),
    firewallWith({ keep_source: ["10.0.0.0/23", "fd00::/64"] }, "mesh"),
  );
});
