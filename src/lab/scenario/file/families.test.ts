import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { nodeObject } from "../../control-plane/objects.ts";
import { makeBlueprint } from "../blueprint.ts";
import { checkConsistency } from "./consistency.ts";
import { pathMatcher } from "./patterns.ts";
import { planOf } from "./plan.ts";
import { readScenarioFile } from "./read.ts";

function blueprintOf(text: string) {
  return makeBlueprint(planOf(readScenarioFile("x.yaml", `name: x\n${text}`, checkConsistency)).scenario);
}

/** The pod CIDRs and addresses of each Node object. */
function nodesOf(text: string): string[] {
  return blueprintOf(text).hosts.flatMap((host) => {
    if (host.spec.role?.kind !== "node") return [];
    const { spec, status } = nodeObject(host, host.spec.role, "");
    const { addresses } = status as { addresses: { type: string; address: string }[] };
    const listed = addresses.slice(0, -1).map(({ type, address }) => `${type}=${address}`);
    return [...(spec as { podCIDRs: string[] }).podCIDRs, ...listed].join(" ");
  });
}

const HOSTS = "hosts: [{ name: a, public: 203.0.113.1 }, { name: b, public: 203.0.113.2 }]";

describe("Nodes", () => {
  test("list the primary pod family first, whatever their LAN has", () => {
    assert.equal(
      nodesOf(`podFamilies: [IPv6, IPv4]\nplaces: [{ name: s, lan: 10.1.0.0/24, ${HOSTS} }]`)[1],
      "fd00:244:0:2::/64 10.244.2.0/24 InternalIP=10.1.0.12 ExternalIP=203.0.113.2",
    );
  });

  test("have an InternalIP in each LAN", () => {
    assert.equal(
      nodesOf(`places: [{ name: s, lan: 10.1.0.0/24, lan6: "fd00:1::/64", ${HOSTS} }]`)[0],
      "10.244.1.0/24 InternalIP=10.1.0.11 InternalIP=fd00:1::b ExternalIP=203.0.113.1",
    );
  });

  test("may declare an ExternalIP, and repeat the LAN of another site", () => {
    const site = (name: string, n: number): string =>
      `{ name: ${name}, lan: 10.0.0.0/24, nat: { address: 198.51.100.${n} }, hosts: [{ name: ${name}1, externalIP: 198.51.100.${n} }] }`;
    assert.deepEqual(nodesOf(`places: [${site("a", 1)}, ${site("b", 2)}]`), [
      "10.244.1.0/24 InternalIP=10.0.0.11 ExternalIP=198.51.100.1",
      "10.244.2.0/24 InternalIP=10.0.0.11 ExternalIP=198.51.100.2",
    ]);
  });
});

test("a public IPv6 LAN is routed through its router, to an IPv6 API server", () => {
  const { hosts, links } = blueprintOf(
    'places: [{ name: s, lan6: "2001:db8:1::/64", nat: { address: 198.51.100.1 }, hosts: [{ name: a }, { name: b }] }]',
  );
  assert.deepEqual(links[0]?.ipv6, { addresses: ["2001:db8:1::b", "2001:db8:1::c"], at: "behind" });
  assert.equal(hosts.at(-1)?.publicAddress6, "2001:db8:ffff::2");
});

describe("a file is rejected", () => {
  const cases: Record<string, [string, RegExp]> = {
    "for a site without a LAN": [`places: [{ name: s, ${HOSTS} }]`, /it needs lan or lan6/],
    "for a malformed IPv6 pod CIDR": [
      'hosts: [{ name: a, public: 203.0.113.1, podCIDR6: "fd00:::/64" }]',
      /hosts\[0\]\.podCIDR6 is not valid IPv6/,
    ],
    "for nodes that share no family with the API server": [
      'hosts: [{ name: a, public: 203.0.113.1 }, { name: b, public6: "2001:db8::1" }]',
      /hosts\[0\] cannot reach the API server, which has only IPv6/,
    ],
    "for a control plane without an address": [
      "hosts: [{ name: a, public: 203.0.113.1 }, { name: b, kind: control-plane }]",
      /it needs a site or a public address/,
    ],
  };
  for (const [name, [text, message]] of Object.entries(cases)) {
    test(name, () => assert.throws(() => blueprintOf(text), message));
  }
});

test("a pattern matches both families unless it names one", () => {
  const paths = [
    { from: "a", to: "b" },
    { from: "a", to: "b", family: "IPv6" },
  ];
  assert.deepEqual(
    ["a -> *", "a -> * over IPv4", "a -> * over IPv6"].map((pattern) => paths.map(pathMatcher(pattern))),
    [
      [true, true],
      [true, false],
      [false, true],
    ],
  );
});
