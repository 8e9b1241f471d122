import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { checkConsistency } from "./consistency.ts";
import { readScenarioFile, ScenarioFileError } from "./read.ts";

/** Returns the lines of the error message after its heading. */
function errorLines(text: string): string[] {
  try {
    readScenarioFile("x.yaml", text, checkConsistency);
    return [];
  } catch (error) {
    assert.ok(error instanceof ScenarioFileError, String(error));
    return error.message.split("\n").slice(1);
  }
}

const NORTH = `
name: north
places:
  - name: north
    lan: 10.1.0.0/24
    hosts:
      - { name: a, public: 203.0.113.1 }
      - { name: b, public: 203.0.113.2 }
`;

/** Each object refers to the previous one ten times. */
const BOMB = Array.from({ length: 12 }, (_, index) => {
  const ten = Array(10).fill(`*o${index}`).join(", ");
  return `  - &o${index + 1} { apiVersion: v1, kind: Node, metadata: { name: a }, status: [${ten}] }`;
}).join("\n");

describe("a file is rejected", () => {
  const cases: Record<string, [string, string]> = {
    "for a misspelt key": [
      `${NORTH}wiregard: auto`,
      "  x.yaml:9: wiregard is not a known key (did you mean wireguard?); valid keys: name, description, wireguard, api, kg, agents, agent, podFamilies, places, hosts, objects, ends, patience, faults, expect",
    ],
    "for a misspelt enum value": [
      `${NORTH}wireguard: kernal`,
      '  x.yaml:9: wireguard must be one of auto, userspace, kernel, not "kernal" (did you mean kernel?)',
    ],
    "for a string in the wrong format": [
      NORTH.replace("10.1.0.0/24", "10.1.0.0"),
      '  x.yaml:5: places[0].lan must be an IPv4 CIDR, e.g. 10.1.0.0/24, not "10.1.0.0"',
    ],
    "for a number in place of a string": [
      NORTH.replace("name: a,", "name: 1,"),
      "  x.yaml:7: places[0].hosts[0].name must be 1 to 15 lowercase letters, digits or dashes, starting with a letter, not 1",
    ],
    "for an annotation without quotes": [
      NORTH.replace("name: a,", "name: a, annotations: { kilo.squat.ai/persistent-keepalive: 10 },"),
      '  x.yaml:7: places[0].hosts[0].annotations["kilo.squat.ai/persistent-keepalive"] must be a quoted string, not 10',
    ],
    "for a node without a route to the API server": [
      NORTH.replace("b, public: 203.0.113.2", "b"),
      "  x.yaml:8: places[0].hosts[1] cannot reach the API server: give it a public address, or add a nat to site north",
    ],
    "for an unknown kind of host": [
      NORTH.replace("name: a,", "name: a, kind: nod,"),
      '  x.yaml:7: places[0].hosts[0].kind must be one of node, peer, control-plane, machine, not "nod" (did you mean node?)',
    ],
    "for a key of another kind of host": [
      NORTH.replace("name: a,", "name: a, kind: machine, podCIDR: 10.244.9.0/24,"),
      "  x.yaml:7: places[0].hosts[0].podCIDR is not a known key; valid keys: name, public, private, public6, private6, mtu, kind",
    ],
    "for an unknown fault": [
      `${NORTH}faults:\n  - { fault: rebot, host: a }`,
      '"rebot" (did you mean reboot?)',
    ],
    "for a missing parameter": [
      `${NORTH}faults:\n  - { fault: reboot }`,
      "  x.yaml:10: faults[0].host is missing (Name of the host)",
    ],
    "for a duration without a unit": [
      `${NORTH}faults:\n  - fault: reboot\n    host: a\n    settle: 3`,
      "  x.yaml:12: faults[0].settle must be a number with ms, s, m or h, e.g. 500ms, 5s, 10m, at most 99h, not 3",
    ],
    "for a value that is neither a duration nor forever": [
      `${NORTH}faults:\n  - fault: kill\n    host: a\n    for: ever`,
      '  x.yaml:12: faults[0].for must be a number with ms, s, m or h, e.g. 500ms, 5s, 10m, at most 99h, or forever, not "ever"',
    ],
    "for a number out of range": [
      `${NORTH}expect: { eachFault: { maxLost: -1 } }`,
      "  x.yaml:9: expect.eachFault.maxLost must be at least 0, not -1",
    ],
    "for a fault on an unknown host": [
      `${NORTH}faults:\n  - { fault: reboot, host: c }`,
      '  x.yaml:10: faults[0].host must name a host, not "c"; valid names: a, b, api',
    ],
    "for a host fault that names a site": [
      `${NORTH}faults:\n  - { fault: reboot, host: north }`,
      '  x.yaml:10: faults[0].host must name a host, not "north"; valid names: a, b, api',
    ],
    "for a NAT fault on a site without NAT": [
      `${NORTH}faults:\n  - { fault: nat-forget, place: north }`,
      '  x.yaml:10: faults[0].place must name a site with NAT, not "north"; the scenario has none',
    ],
    "for a Node fault on a host that is not a node": [
      `${NORTH}faults:\n  - { fault: delete-node, host: api }`,
      '  x.yaml:10: faults[0].host must name a node, not "api" (did you mean a?); valid names: a, b',
    ],
    "for a stream to an unknown name": [
      `${NORTH}faults:\n  - { fault: reboot, host: a, streams: ["pod-a -> pd-b"] }`,
      '  x.yaml:10: faults[0].streams[0] must name a pod, node or peer, not "pd-b" (did you mean pod-b?); valid names: pod-a, a, pod-b, b',
    ],
    "for a duration on a one-shot fault": [
      `${NORTH}faults:\n  - { fault: reboot, host: a, for: 3s }`,
      "  x.yaml:10: faults[0].for is not a known key; valid keys: fault, host, settle, streams, expect",
    ],
    "for a pattern that matches nothing": [
      `${NORTH}ends: [pods]\nexpect: { unreachable: ["* -> lap*"] }`,
      '  x.yaml:10: expect.unreachable[0] matches no path ("* -> lap*"); valid names: pod-a, pod-b',
    ],
    "for too many streams": [
      `${NORTH.replace("name: a,", "name: a, pods: 4,")}faults:\n  - { fault: reboot, host: a, streams: ["* -> *"] }`,
      "  x.yaml:10: faults[0].streams matches 42 paths; the limit is 12 streams",
    ],
    "for a pod range that another node gets by default": [
      NORTH.replace("name: b,", "name: b, podCIDR: 10.244.1.0/24,"),
      "  x.yaml:8: places[0].hosts[1].podCIDR overlaps the default range of a (10.244.1.0/24); set podCIDR on that host too",
    ],
    "for a part of a pod range that another node gets by default": [
      NORTH.replace("name: b,", "name: b, podCIDR: 10.244.1.64/26,"),
      "  x.yaml:8: places[0].hosts[1].podCIDR overlaps the default range of a (10.244.1.0/24); set podCIDR on that host too",
    ],
    "for an address of a peer that another peer gets by default": [
      `${NORTH}hosts:\n  - { name: p, kind: peer, public: 198.51.100.1 }\n  - { name: q, kind: peer, public: 198.51.100.2, allowedIPs: [10.5.0.1/32] }`,
      "  x.yaml:11: hosts[1].allowedIPs overlaps the default range of p (10.5.0.1/32); set allowedIPs on that host too",
    ],
    "for more pods than their range has addresses": [
      NORTH.replace("name: a,", "name: a, pods: 6, podCIDR: 10.9.0.0/29,"),
      "  x.yaml:7: places[0].hosts[0].podCIDR is too small for 6 pods (10.9.0.0/29 has 5 usable addresses)",
    ],
    "for a host that has the name of a pod": [
      NORTH.replace("name: b,", "name: pod-a,"),
      "  x.yaml:8: places[0].hosts[1].name conflicts with host a: both have a path end named pod-a",
    ],
    "for two pods with the same name": [
      NORTH.replace("name: a,", "name: b-2,").replace("name: b,", "name: b, pods: 2,"),
      "  x.yaml:8: places[0].hosts[1].name conflicts with host b-2: both have a path end named pod-b-2",
    ],
    "for no path at all": [
      "name: x\nends: [nodes]\nhosts: [{ name: a, public: 203.0.113.1 }]",
      "  x.yaml:2: ends leaves no paths to check",
    ],
    "for a path between two peers, which is never checked": [
      `${NORTH}hosts:\n  - { name: p, kind: peer, public: 198.51.100.1 }\n  - { name: q, kind: peer, public: 198.51.100.2 }\nexpect: { reachable: ["p -> q"] }`,
      '  x.yaml:12: expect.reachable[0] matches no path ("p -> q"); valid names: pod-a, a, pod-b, b, p, q',
    ],
    "for a duration that would overflow a timer": [
      `${NORTH}faults:\n  - { fault: kill, host: a, for: 1000h }`,
      '  x.yaml:10: faults[0].for must be a number with ms, s, m or h, e.g. 500ms, 5s, 10m, at most 99h, or forever, not "1000h"',
    ],
    "for a flag and its value in separate strings": [
      `${NORTH}kg: [--mtu, "1400"]`,
      '  x.yaml:9: kg[1] must be a flag in the form --name=value, e.g. --mtu=1400, not "1400"',
    ],
    "for null in place of a mapping": [
      `${NORTH}faults: [null]`,
      "  x.yaml:9: faults[0] must be a mapping, not null",
    ],
    "for an unknown key, without a suggestion if no letter matches": [
      `${NORTH}q: 1`,
      "  x.yaml:9: q is not a known key; valid keys: name, description, wireguard, api, kg, agents, agent, podFamilies, places, hosts, objects, ends, patience, faults, expect",
    ],
    "for aliases that expand to billions of values": [
      `${NORTH}objects:\n  - &o0 { apiVersion: v1, kind: Node, metadata: { name: a } }\n${BOMB}`,
      "  x.yaml:1: the file has more than 100000 values after expanding aliases",
    ],
    "for an object that contains itself": [
      `${NORTH}objects:\n  - &o { apiVersion: v1, kind: Node, metadata: { name: a }, status: *o }`,
      "  x.yaml:1: the file has more than 100000 values after expanding aliases",
    ],
    "for an invalid address": [
      NORTH.replace("203.0.113.2", "203.0.113.256"),
      '  x.yaml:8: places[0].hosts[1].public must be an IPv4 address, e.g. 203.0.113.11, not "203.0.113.256"',
    ],
    "for an expectation about an unknown host": [
      `${NORTH}expect:\n  hosts:\n    nowhere: { wireguardPeers: 1 }`,
      '  x.yaml:11: expect.hosts.nowhere must name a host, not "nowhere"; valid names: a, b, api',
    ],
    "for an unknown agent on a node": [
      `${NORTH.replace("name: b,", "name: b, agent: kilp,")}agents: { kilo: {} }`,
      '  x.yaml:8: places[0].hosts[1].agent must name an agent, not "kilp" (did you mean kilo?); valid names: kilomesh, kilo',
    ],
    "for an unknown agent on all nodes": [`${NORTH}agent: kilo`, 'agent must name an agent, not "kilo"'],
    "for an unknown agent in a step": [
      `${NORTH}faults: [{ fault: replace-agent, host: a, with: kilo }]`,
      'faults[0].with must name an agent, not "kilo"',
    ],
    "for another agent named kilomesh": [
      `${NORTH}agents: { kilomesh: {} }`,
      "agents.kilomesh is the name of the lab's own agent",
    ],
    "for a node that joins twice": [
      `${NORTH}faults: [{ fault: join, host: b }, { fault: join, host: b }]`,
      "faults[0].host names a node that joins in a later step",
    ],
    "for a stream to a node that has not joined": [
      `${NORTH}faults: [{ fault: join, host: b, streams: ["pod-a -> pod-b"] }]`,
      'faults[0].streams[0] must name a pod, node or peer, not "pod-b"',
    ],
    "for an address used twice": [
      NORTH.replace("203.0.113.2", "203.0.113.1"),
      "  x.yaml:8: places[0].hosts[1].public is invalid: cannot use address 203.0.113.1: it is used twice",
    ],
    "for a mesh without nodes": [
      "name: x\nhosts: [{ name: a, kind: machine, public: 203.0.113.1 }]",
      "  x.yaml:1: the file must have at least one host of kind node",
    ],
    "for invalid YAML": [
      "name: x\nplaces: [",
      "  x.yaml:2: the file is neither YAML nor JSON: unexpected end of the stream within a flow collection",
    ],
    "for a list": ["- a", "  x.yaml:1: the file must be a mapping, not a list of 1"],
  };
  for (const [name, [text, expected]] of Object.entries(cases)) {
    test(name, () => {
      const lines = errorLines(text);
      assert.equal(lines.length, 1, lines.join("\n"));
      if (expected.startsWith("  ")) assert.equal(lines[0], expected);
      else assert.ok(lines[0]?.includes(expected), lines[0]);
    });
  }

  test("with all its errors at once, sorted by line", () => {
    const text = "wiregard: auto\nhosts:\n  - { name: a, public: here }\npatience: 5\n";
    const lines = errorLines(text).map((line) => /x\.yaml:(\d+): (\w+)/.exec(line)?.slice(1, 3).join(" "));
    assert.deepEqual(lines, ["1 name", "1 wiregard", "3 hosts", "4 patience"]);
  });
});

test("a long list of errors is truncated, with a note", () => {
  const hosts = Array.from({ length: 200 }, (_, index) => `  - { nam: h${index} }`);
  const lines = errorLines(`name: x\nhosts:\n${hosts.join("\n")}`);
  assert.equal(lines[0], "  x.yaml:1: the file has more errors than are listed here");
  assert.ok(lines.length > 20 && lines.length < 200, `${lines.length} lines`);
});

test("too many hosts are rejected before other checks", () => {
  const hosts = Array.from({ length: 3000 }, (_, index) => `  - { name: h${index}, public: 203.0.113.1 }`);
  assert.deepEqual(errorLines(`name: x\nhosts:\n${hosts.join("\n")}`), [
    "  x.yaml:1: the file has 3000 hosts; the limit is 500",
  ]);
});

test("nodes after the 254th need an explicit pod CIDR", () => {
  const hosts = Array.from(
    { length: 256 },
    (_, index) => `  - { name: h${index}, public: 203.0.${index}.1 }`,
  );
  assert.deepEqual(errorLines(`name: x\nhosts:\n${hosts.join("\n")}`), [
    "  x.yaml:257: hosts[254].podCIDR is missing: only the first 254 hosts of a kind get a default",
    "  x.yaml:258: hosts[255].podCIDR is missing: only the first 254 hosts of a kind get a default",
  ]);
});

test("a missing key is reported at the line of its parent", () => {
  const text = NORTH.replace("name: north\n    lan", "lan");
  assert.match(errorLines(text)[0] ?? "", /^ {2}x\.yaml:4: places\[0\]\.name is missing \(Name of the site/);
});

test("JSON files are supported", () => {
  const text = '{"name": "x",\n "hosts": [{"name": "a", "public": "203.0.113.1"}],\n "wireguard": 1}';
  assert.match(errorLines(text)[0] ?? "", /^ {2}x\.yaml:3: wireguard must be one of/);
});

test("a valid file is accepted", () => {
  assert.equal(readScenarioFile("x.yaml", NORTH, checkConsistency).places?.[0]?.hosts.length, 2);
});
