import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { unfitParts } from "./fit.ts";
import { readScenarioFile, ScenarioFileError } from "./read.ts";

/** What is said of a file, without its first line. */
function complaints(text: string): string[] {
  try {
    readScenarioFile("x.yaml", text, unfitParts);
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

/** Each object has the one before it ten times. */
const BOMB = Array.from({ length: 12 }, (_, index) => {
  const ten = Array(10).fill(`*o${index}`).join(", ");
  return `  - &o${index + 1} { apiVersion: v1, kind: Node, metadata: { name: a }, status: [${ten}] }`;
}).join("\n");

describe("a file is refused", () => {
  const cases: Record<string, [string, string]> = {
    "for a misspelt key": [
      `${NORTH}wiregard: auto`,
      "  x.yaml:9: wiregard is not known here (did you mean wireguard?); allowed are name, description, wireguard, api, kg, places, hosts, objects, ends, patience, faults, expect",
    ],
    "for a misspelt word": [
      `${NORTH}wireguard: kernal`,
      '  x.yaml:9: wireguard must be one of auto, userspace, kernel, not "kernal" (did you mean kernel?)',
    ],
    "for another form": [
      NORTH.replace("10.1.0.0/24", "10.1.0.0"),
      '  x.yaml:5: places[0].lan must be an IPv4 address and a length, e.g. 10.1.0.0/24, not "10.1.0.0"',
    ],
    "for a number where a text belongs": [
      NORTH.replace("name: a,", "name: 1,"),
      "  x.yaml:7: places[0].hosts[0].name must be 1 to 15 characters of a-z, 0-9 and dash, a letter first, not 1",
    ],
    "for an annotation without quotes": [
      NORTH.replace("name: a,", "name: a, annotations: { kilo.squat.ai/persistent-keepalive: 10 },"),
      '  x.yaml:7: places[0].hosts[0].annotations["kilo.squat.ai/persistent-keepalive"] must be a text: put it in quotes, not 10',
    ],
    "for a node that no way leads to the API server from": [
      NORTH.replace("b, public: 203.0.113.2", "b"),
      "  x.yaml:8: places[0].hosts[1] does not reach the API server: give it a public address, or north a nat",
    ],
    "for a kind of host that there is not": [
      NORTH.replace("name: a,", "name: a, kind: nod,"),
      '  x.yaml:7: places[0].hosts[0].kind must be one of node, peer, control-plane, machine, not "nod" (did you mean node?)',
    ],
    "for a key of another kind of host": [
      NORTH.replace("name: a,", "name: a, kind: machine, podCIDR: 10.244.9.0/24,"),
      "  x.yaml:7: places[0].hosts[0].podCIDR is not known here; allowed are name, public, private, mtu, kind",
    ],
    "for a fault that there is not": [
      `${NORTH}faults:\n  - { fault: rebot, host: a }`,
      '"rebot" (did you mean reboot?)',
    ],
    "for a parameter that is missing": [
      `${NORTH}faults:\n  - { fault: reboot }`,
      "  x.yaml:10: faults[0].host is missing (Name of the host)",
    ],
    "for a time without unit": [
      `${NORTH}faults:\n  - fault: reboot\n    host: a\n    settle: 3`,
      "  x.yaml:12: faults[0].settle must be a number with ms, s, m or h, e.g. 500ms, 5s, 10m, at most 99h, not 3",
    ],
    "for a time that is neither a time nor forever": [
      `${NORTH}faults:\n  - fault: kill\n    host: a\n    for: ever`,
      '  x.yaml:12: faults[0].for must be a number with ms, s, m or h, e.g. 500ms, 5s, 10m, at most 99h, or forever, not "ever"',
    ],
    "for a number out of range": [
      `${NORTH}expect: { eachFault: { maxLost: -1 } }`,
      "  x.yaml:9: expect.eachFault.maxLost must be 0 or more, not -1",
    ],
    "for a fault of a host that there is not": [
      `${NORTH}faults:\n  - { fault: reboot, host: c }`,
      '  x.yaml:10: faults[0].host must name a host, not "c"; there are a, b, api',
    ],
    "for a fault of a host that is about a place": [
      `${NORTH}faults:\n  - { fault: reboot, host: north }`,
      '  x.yaml:10: faults[0].host must name a host, not "north"; there are a, b, api',
    ],
    "for a fault of a NAT where none is": [
      `${NORTH}faults:\n  - { fault: nat-forget, place: north }`,
      '  x.yaml:10: faults[0].place must name a place with NAT, not "north"; there is none',
    ],
    "for a fault of a Node object of a host that has none": [
      `${NORTH}faults:\n  - { fault: delete-node, host: api }`,
      '  x.yaml:10: faults[0].host must name a node, not "api" (did you mean a?); there are a, b',
    ],
    "for a stream between ends that there are not": [
      `${NORTH}faults:\n  - { fault: reboot, host: a, streams: ["pod-a -> pd-b"] }`,
      '  x.yaml:10: faults[0].streams[0] must name an end of paths, not "pd-b" (did you mean pod-b?); there are pod-a, a, pod-b, b',
    ],
    "for a duration of an instant": [
      `${NORTH}faults:\n  - { fault: reboot, host: a, for: 3s }`,
      "  x.yaml:10: faults[0].for is not known here; allowed are fault, host, settle, streams, expect",
    ],
    "for a pattern that means nothing": [
      `${NORTH}ends: [pods]\nexpect: { unreachable: ["* -> lap*"] }`,
      '  x.yaml:10: expect.unreachable[0] means no path ("* -> lap*"); ends of paths are pod-a, pod-b',
    ],
    "for more streams than a machine can bear": [
      `${NORTH.replace("name: a,", "name: a, pods: 4,")}faults:\n  - { fault: reboot, host: a, streams: ["* -> *"] }`,
      "  x.yaml:10: faults[0].streams means 42 paths; 12 streams are the most",
    ],
    "for a pod range that another node gets by default": [
      NORTH.replace("name: b,", "name: b, podCIDR: 10.244.1.0/24,"),
      "  x.yaml:8: places[0].hosts[1].podCIDR lies in what a gets by default (10.244.1.0/24); give that one podCIDR too",
    ],
    "for a part of a pod range that another node gets by default": [
      NORTH.replace("name: b,", "name: b, podCIDR: 10.244.1.64/26,"),
      "  x.yaml:8: places[0].hosts[1].podCIDR lies in what a gets by default (10.244.1.0/24); give that one podCIDR too",
    ],
    "for an address of a peer that another peer gets by default": [
      `${NORTH}hosts:\n  - { name: p, kind: peer, public: 198.51.100.1 }\n  - { name: q, kind: peer, public: 198.51.100.2, allowedIPs: [10.5.0.1/32] }`,
      "  x.yaml:11: hosts[1].allowedIPs lies in what p gets by default (10.5.0.1/32); give that one allowedIPs too",
    ],
    "for more pods than their range has addresses": [
      NORTH.replace("name: a,", "name: a, pods: 6, podCIDR: 10.9.0.0/29,"),
      "  x.yaml:7: places[0].hosts[0].podCIDR has no room for 6 pods (10.9.0.0/29 has addresses for 5)",
    ],
    "for a host that is called as another one's pod": [
      NORTH.replace("name: b,", "name: pod-a,"),
      "  x.yaml:8: places[0].hosts[1].name makes two ends of paths that are called pod-a, with a: call it otherwise",
    ],
    "for a pod that is called as another node's first one": [
      NORTH.replace("name: a,", "name: b-2,").replace("name: b,", "name: b, pods: 2,"),
      "  x.yaml:8: places[0].hosts[1].name makes two ends of paths that are called pod-b-2, with b-2: call it otherwise",
    ],
    "for no path at all": [
      "name: x\nends: [nodes]\nhosts: [{ name: a, public: 203.0.113.1 }]",
      "  x.yaml:2: ends leaves no path to look at",
    ],
    "for a path from peer to peer, which nobody looks at": [
      `${NORTH}hosts:\n  - { name: p, kind: peer, public: 198.51.100.1 }\n  - { name: q, kind: peer, public: 198.51.100.2 }\nexpect: { reachable: ["p -> q"] }`,
      '  x.yaml:12: expect.reachable[0] means no path ("p -> q"); ends of paths are pod-a, a, pod-b, b, p, q',
    ],
    "for a time that is longer than timers are": [
      `${NORTH}faults:\n  - { fault: kill, host: a, for: 1000h }`,
      '  x.yaml:10: faults[0].for must be a number with ms, s, m or h, e.g. 500ms, 5s, 10m, at most 99h, or forever, not "1000h"',
    ],
    "for a flag and its value in two texts": [
      `${NORTH}kg: [--mtu, "1400"]`,
      '  x.yaml:9: kg[1] must be a flag, its value after a "=" in the same text, e.g. --mtu=1400, not "1400"',
    ],
    "for nothing where one of several mappings belongs": [
      `${NORTH}faults: [null]`,
      "  x.yaml:9: faults[0] must be a mapping, not null",
    ],
    "for a key of which no letter is right, without a guess": [
      `${NORTH}q: 1`,
      "  x.yaml:9: q is not known here; allowed are name, description, wireguard, api, kg, places, hosts, objects, ends, patience, faults, expect",
    ],
    "for aliases that stand for billions of values": [
      `${NORTH}objects:\n  - &o0 { apiVersion: v1, kind: Node, metadata: { name: a } }\n${BOMB}`,
      "  x.yaml:1: the file stands for more than 100000 values, each alias for all that it repeats",
    ],
    "for an object that has itself in it": [
      `${NORTH}objects:\n  - &o { apiVersion: v1, kind: Node, metadata: { name: a }, status: *o }`,
      "  x.yaml:1: the file stands for more than 100000 values, each alias for all that it repeats",
    ],
    "for an address that is none": [
      NORTH.replace("203.0.113.2", "203.0.113.256"),
      '  x.yaml:8: places[0].hosts[1].public must be an IPv4 address, e.g. 203.0.113.11, not "203.0.113.256"',
    ],
    "for an expectation of a host that there is not": [
      `${NORTH}expect:\n  hosts:\n    nowhere: { wireguardPeers: 1 }`,
      '  x.yaml:11: expect.hosts.nowhere must name a host, not "nowhere"; there are a, b, api',
    ],
    "for an address used twice": [
      NORTH.replace("203.0.113.2", "203.0.113.1"),
      "  x.yaml:8: places[0].hosts[1].public is wrong: cannot use address 203.0.113.1: it is used twice",
    ],
    "for a mesh without nodes": [
      "name: x\nhosts: [{ name: a, kind: machine, public: 203.0.113.1 }]",
      "  x.yaml:1: the file has no host of kind node: there would be no mesh",
    ],
    "for what is no YAML": [
      "name: x\nplaces: [",
      "  x.yaml:2: the file is neither YAML nor JSON: unexpected end of the stream within a flow collection",
    ],
    "for a list": ["- a", "  x.yaml:1: the file must be a mapping, not a list of 1"],
  };
  for (const [name, [text, complaint]] of Object.entries(cases)) {
    test(name, () => {
      const said = complaints(text);
      assert.equal(said.length, 1, said.join("\n"));
      if (complaint.startsWith("  ")) assert.equal(said[0], complaint);
      else assert.ok(said[0]?.includes(complaint), said[0]);
    });
  }

  test("for all its mistakes at once, in the order of its lines", () => {
    const text = "wiregard: auto\nhosts:\n  - { name: a, public: here }\npatience: 5\n";
    const lines = complaints(text).map((line) => /x\.yaml:(\d+): (\w+)/.exec(line)?.slice(1, 3).join(" "));
    assert.deepEqual(lines, ["1 name", "1 wiregard", "3 hosts", "4 patience"]);
  });
});

test("of very many mistakes the first are told, and that there are more", () => {
  const hosts = Array.from({ length: 200 }, (_, index) => `  - { nam: h${index} }`);
  const lines = complaints(`name: x\nhosts:\n${hosts.join("\n")}`);
  assert.equal(lines[0], "  x.yaml:1: the file has more mistakes than are told here");
  assert.ok(lines.length > 20 && lines.length < 200, `${lines.length} lines`);
});

test("more hosts than a machine bears are refused at once", () => {
  const hosts = Array.from({ length: 3000 }, (_, index) => `  - { name: h${index}, public: 203.0.113.1 }`);
  assert.deepEqual(complaints(`name: x\nhosts:\n${hosts.join("\n")}`), [
    "  x.yaml:1: the file has 3000 hosts; 500 are the most",
  ]);
});

test("nodes beyond those that have a pod range by default need one", () => {
  const hosts = Array.from(
    { length: 256 },
    (_, index) => `  - { name: h${index}, public: 203.0.${index}.1 }`,
  );
  assert.deepEqual(complaints(`name: x\nhosts:\n${hosts.join("\n")}`), [
    "  x.yaml:257: hosts[254].podCIDR is missing: only the first 254 get one by default",
    "  x.yaml:258: hosts[255].podCIDR is missing: only the first 254 get one by default",
  ]);
});

test("a key that is missing has the line of what it is missing in", () => {
  const text = NORTH.replace("    lan: 10.1.0.0/24\n", "");
  assert.match(complaints(text)[0] ?? "", /^ {2}x\.yaml:4: places\[0\]\.lan is missing \(Prefix of the LAN/);
});

test("JSON is read as well", () => {
  const text = '{"name": "x",\n "hosts": [{"name": "a", "public": "203.0.113.1"}],\n "wireguard": 1}';
  assert.match(complaints(text)[0] ?? "", /^ {2}x\.yaml:3: wireguard must be one of/);
});

test("a file that is right is taken as it is", () => {
  assert.equal(readScenarioFile("x.yaml", NORTH, unfitParts).places?.[0]?.hosts.length, 2);
});
