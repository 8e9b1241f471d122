import assert from "node:assert/strict";
import test from "node:test";
import { formatEndpoint } from "../../wireguard/index.ts";
import { K1, node, prefix } from "../fixtures.test-kit.ts";
import type { Mode } from "../kilo-compatibility.ts";
import type { NodeObject } from "../objects.ts";
import { nodeFacts } from "./node.ts";

const LABEL = "topology.kubernetes.io/region";

function read(object: NodeObject, mode: Mode = "kilo") {
  const { facts, problems } = nodeFacts(object, { mode, topologyLabel: LABEL });
  return {
    ...facts,
    endpoint: facts.endpoints.map(formatEndpoint)[0],
    internalIP: facts.internalIPs[0]?.text,
    reasons: problems.map(({ reason }) => reason),
  };
}

function annotated(annotations: Record<string, string>): NodeObject {
  const entries = Object.entries(annotations).map(
    ([name, value]) => [`kilo.squat.ai/${name}`, value] as const,
  );
  return { metadata: { name: "n", annotations: Object.fromEntries(entries) } };
}

const ROWS: readonly (readonly [string, Record<string, string>, string | undefined, string | undefined])[] = [
  ["both are invalid", { endpoint: "10.0.0.1", "internal-ip": "foo" }, undefined, undefined],
  [
    "both are valid",
    { endpoint: "10.0.0.1:51820", "internal-ip": "10.0.0.2/32" },
    "10.0.0.1:51820",
    "10.0.0.2/32",
  ],
  ["IPv6", { endpoint: "[ff10::10]:51820", "internal-ip": "ff60::10/64" }, "[ff10::10]:51820", "ff60::10/64"],
  [
    "an invalid force-endpoint",
    { endpoint: "10.0.0.1:51820", "force-endpoint": "-10.0.0.2:51821" },
    "10.0.0.1:51820",
    undefined,
  ],
  [
    "a force-endpoint",
    { endpoint: "10.0.0.1:51820", "force-endpoint": "10.0.0.2:51821" },
    "10.0.0.2:51821",
    undefined,
  ],
  [
    "an invalid force-internal-ip",
    { "internal-ip": "10.1.0.1/24", "force-internal-ip": "-10.1.0.2/24" },
    undefined,
    "10.1.0.1/24",
  ],
  [
    "a force-internal-ip",
    { "internal-ip": "10.1.0.1/24", "force-internal-ip": "10.1.0.2/24" },
    undefined,
    "10.1.0.2/24",
  ],
  [
    "an empty force-internal-ip",
    { "internal-ip": "10.1.0.1/32", "force-internal-ip": "" },
    undefined,
    undefined,
  ],
  [
    "a force-internal-ip of -",
    { "internal-ip": "10.1.0.1/32", "force-internal-ip": "-" },
    undefined,
    undefined,
  ],
  [
    "a force-endpoint with a DNS name",
    { endpoint: "10.0.0.1:51820", "force-endpoint": "example.com:1337" },
    "example.com:1337",
    undefined,
  ],
];

for (const [title, annotations, endpoint, internalIP] of ROWS) {
  test(`endpoint and internal IP: ${title}`, () => {
    const facts = read(annotated(annotations));
    assert.deepEqual([facts.endpoint, facts.internalIP], [endpoint, internalIP]);
  });
}

test("pod CIDR, location, keepalive, last-seen and leader are parsed as in Kilo", () => {
  const pods = (podCIDR: string) => read({ metadata: { name: "n" }, spec: { podCIDR } }).podCIDRs;
  assert.deepEqual(pods("foo"), []);
  assert.deepEqual(pods("10.2.0.1/24"), [prefix("10.2.0.0/24")]);
  const labelled = node({ name: "n", labels: { [LABEL]: "a" } });
  assert.equal(read(labelled).location, "a");
  assert.equal(read(node({ name: "n", labels: { [LABEL]: "a" }, location: "b" })).location, "b");
  assert.equal(read(node({ name: "n", labels: { [LABEL]: "a" }, location: "" })).location, "");
  assert.equal(read(annotated({ "persistent-keepalive": "25" })).persistentKeepalive, 25);
  assert.equal(read(annotated({ "last-seen": "foo" })).lastSeen, 0);
  assert.equal(read(annotated({ leader: "" })).leader, true);
});

test("a node without annotations has no problems", () => {
  const facts = read({ metadata: { name: "n" } }, "kilomesh");
  assert.deepEqual([facts.location, facts.endpoint, facts.publicKey], ["", undefined, undefined]);
  assert.deepEqual(facts.reasons, []);
});

test("a loopback, link-local, multicast or unspecified address is dropped and reported", () => {
  for (const ip of ["127.0.0.1", "169.254.1.1", "224.0.0.1", "0.0.0.0"]) {
    const object = annotated({ endpoint: `${ip}:51820`, "internal-ip": `${ip}/32` });
    const facts = read(object, "kilomesh");
    assert.deepEqual([facts.endpoint, facts.internalIP], [undefined, undefined], ip);
    assert.deepEqual(facts.reasons, ["address-ignored", "address-ignored"]);
  }
});

test("a mixed mesh reports a loopback address but keeps it, as Kilo does", () => {
  const facts = read(annotated({ "internal-ip": "127.0.0.1/32" }), "kilo");
  assert.equal(facts.internalIP, "127.0.0.1/32");
  assert.deepEqual(facts.reasons, ["address-ignored"]);
});

test("a force-internal-ip without a prefix length is a /32, except in a mixed mesh", () => {
  const object = annotated({ "internal-ip": "10.0.0.9/24", "force-internal-ip": "10.0.0.5" });
  assert.equal(read(object, "kilomesh").internalIP, "10.0.0.5/32");
  assert.equal(read(object, "kilo").internalIP, "10.0.0.9/24");
  assert.deepEqual(read(object, "kilo").reasons, ["annotation-invalid"]);
});

test("a node can declare that it has no endpoint, except in a mixed mesh", () => {
  for (const text of ["-", ""]) {
    const object = annotated({ endpoint: "10.0.0.1:51820", "force-endpoint": text });
    const native = read(object, "kilomesh");
    assert.deepEqual([native.endpoint, native.declaresNoEndpoint], [undefined, true]);
    const mixed = read(object, "kilo");
    assert.deepEqual([mixed.endpoint, mixed.declaresNoEndpoint], ["10.0.0.1:51820", false]);
  }
});

test("a newline after the key is ignored", () => {
  assert.equal(read(annotated({ key: `${K1}\n` })).publicKey, K1);
});

test("an invalid key is reported", () => {
  assert.deepEqual(read(annotated({ key: "foo" })).reasons, ["annotation-invalid"]);
});

test("allowed-location-ips may have spaces after commas, and invalid entries are reported", () => {
  const facts = read(annotated({ "allowed-location-ips": "10.1.0.0/16, 10.2.0.0/16,foo," }));
  assert.deepEqual(
    facts.allowedLocationIPs.map(({ text }) => text),
    ["10.1.0.0/16", "10.2.0.0/16"],
  );
  assert.deepEqual(facts.reasons, ["annotation-invalid"]);
});

test("leader=false means no, except in a mixed mesh, where it counts and is reported", () => {
  for (const text of ["false", "0", "no", "FALSE"]) {
    assert.equal(read(annotated({ leader: text }), "kilomesh").leader, false, text);
    const mixed = read(annotated({ leader: text }), "kilo");
    assert.equal(mixed.leader, true, text);
    assert.deepEqual(mixed.reasons, ["leader-false-counts"]);
  }
  assert.equal(read(annotated({ leader: "true" }), "kilomesh").leader, true);
  assert.equal(read(annotated({}), "kilomesh").leader, false);
});

test("a keepalive outside WireGuard's range is turned off and reported", () => {
  for (const text of ["65536", "-1", "25s"]) {
    const facts = read(annotated({ "persistent-keepalive": text }));
    assert.equal(facts.persistentKeepalive, 0);
    assert.deepEqual(facts.reasons, ["annotation-invalid"]);
  }
});

test("all pod CIDRs are used, but only the first in a mixed mesh", () => {
  const object: NodeObject = {
    metadata: { name: "n" },
    spec: { podCIDR: "10.2.1.0/24", podCIDRs: ["10.2.1.0/24", "fd00:1::/64"] },
  };
  assert.deepEqual(
    read(object, "kilomesh").podCIDRs.map(({ text }) => text),
    ["10.2.1.0/24", "fd00:1::/64"],
  );
  assert.deepEqual(
    read(object, "kilo").podCIDRs.map(({ text }) => text),
    ["10.2.1.0/24"],
  );
});

test("two spellings of the same pod CIDR count once", () => {
  const spec = { podCIDR: "10.2.1.0/24", podCIDRs: ["10.2.1.7/24"] };
  const { podCIDRs } = read({ metadata: { name: "n" }, spec }, "kilomesh");
  assert.deepEqual(
    podCIDRs.map(({ text }) => text),
    ["10.2.1.0/24"],
  );
});

test("a status address in the node's own pod CIDRs is no next hop and no endpoint", () => {
  const podCIDRs = ["198.51.100.0/25", "2001:db8:42::/64"];
  const addresses = [
    { type: "InternalIP", address: "2001:db8:42::1" },
    { type: "ExternalIP", address: "198.51.100.1" },
    { type: "InternalIP", address: "fd00:1::2" },
    { type: "ExternalIP", address: "198.51.100.200" },
  ];
  const object = node({ name: "n", endpoint: "10.0.0.2:51820", internalIP: "10.0.0.2/24", podCIDRs });
  const { otherIP, externalEndpoints } = read({ ...object, status: { addresses } }, "kilomesh");
  assert.equal(otherIP?.text, "fd00:1::2");
  assert.deepEqual(externalEndpoints.map(formatEndpoint), ["198.51.100.200:51820"]);
});
