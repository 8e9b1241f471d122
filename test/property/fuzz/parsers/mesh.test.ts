/** Fuzzes the parsers of annotations, prefixes, endpoints and keys. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { parseAddress, parseInterfaceAddress, parsePrefix } from "../../../../src/ip/index.ts";
import { readAcceptance } from "../../../../src/mesh/facts/acceptance.ts";
import {
  readBareAddress,
  readGranularity,
  readKeepalive,
  readPrefixList,
} from "../../../../src/mesh/facts/annotations.ts";
import { readDiscoveredEndpoints } from "../../../../src/mesh/facts/discovered-endpoints.ts";
import { meshMode } from "../../../../src/mesh/facts/mode.ts";
import { key, laptopPeer, planInput, twoLocations } from "../../../../src/mesh/fixtures.test-kit.ts";
import { type NodeObject, type PeerObject, planHost } from "../../../../src/mesh/index.ts";
import { parseEndpoint, parsePort, parsePublicKey, SecretKey } from "../../../../src/wireguard/index.ts";
import { mutatedText, NASTY_JSON } from "../generators/mutations.ts";
import { runs } from "../runs.ts";
import { assertLinearTime } from "./assertions.ts";

const ADDRESSES = [
  "10.0.0.1",
  "fd00::1",
  "::ffff:1.2.3.4",
  "10.0.0.1/24",
  "fd00::/64",
  "0.0.0.0/0",
  "255.255.255.255/32",
];
const ENDPOINTS = ["203.0.113.1:51820", "[2001:db8::1]:51820", "node.example:1", "a.b-c.d:65535"];
const DISCOVERED = JSON.stringify({
  [key(2)]: { IP: "203.0.113.50", Port: 51820, Zone: "" },
  [key(3)]: { IP: "fd00::1", Port: 1 },
});

describe("text in objects", () => {
  it("yields a valid address, endpoint or key, or nothing", () => {
    fc.assert(
      fc.property(
        mutatedText(ADDRESSES),
        mutatedText(ENDPOINTS),
        mutatedText([key(1)]),
        (address, endpoint, keyText) => {
          for (const read of [
            parseAddress(address),
            parseInterfaceAddress(address),
            parsePrefix(address),
            readBareAddress(address),
          ]) {
            if (read !== undefined) assert.ok(read.text.length <= 64, read.text);
          }
          const again = parseEndpoint(endpoint);
          if (again?.kind === "address") assert.ok(again.port >= 1 && again.port <= 65_535);
          const port = parsePort(endpoint);
          assert.ok(port === undefined || (port >= 1 && port <= 65_535));
          const publicKey = parsePublicKey(keyText);
          assert.ok(publicKey === undefined || publicKey.length === 44);
          assert.doesNotMatch(String(SecretKey.parse(keyText)), /AQEB/, "a key is printed");
        },
      ),
      runs(200),
    );
  });

  it("grants accepted networks only for listed prefixes and named clusters", () => {
    fc.assert(
      fc.property(mutatedText(["10.2.0.0/16, fd00::/48", ...ADDRESSES, ...NASTY_JSON]), (text) => {
        const { acceptance, invalid } = readAcceptance({ b: text });
        assert.ok(invalid.length <= text.length);
        for (const prefix of ADDRESSES.flatMap((address) => parsePrefix(address) ?? [])) {
          const isWritten = /\/\d/.test(text);
          assert.ok(isWritten || !acceptance.accepts("b", prefix), text);
          assert.ok(!acceptance.accepts("c", prefix));
        }
      }),
      runs(100),
    );
  });

  it("in annotations is parsed or ignored", () => {
    fc.assert(
      fc.property(mutatedText([DISCOVERED, "192.168.1.0/24, 10.0.0.0/8", "25", "full"]), (text) => {
        for (const { endpoint } of readDiscoveredEndpoints(text) ?? []) assert.ok(endpoint.port > 0);
        const { prefixes, invalid } = readPrefixList(text);
        assert.ok(prefixes.length + invalid.length <= text.length + 1);
        const seconds = readKeepalive(text);
        assert.ok(seconds === undefined || (seconds >= 0 && seconds <= 65_535));
        readGranularity(text);
        const annotations = {
          "kilomesh.io/agent": text,
          "kilo.squat.ai/last-seen": text,
          "kilo.squat.ai/key": text,
        };
        assert.ok(["kilo", "kilomesh"].includes(meshMode([{ metadata: { name: "a", annotations } }])));
      }),
      runs(150),
    );
    for (const json of NASTY_JSON)
      assert.ok(readDiscoveredEndpoints(json) === undefined || json === "" || json.includes("{"));
  });

  it("is parsed in linear time", () => {
    assertLinearTime((size) => "10.0.0.0/8,".repeat(size), readPrefixList, 1_000);
    assertLinearTime(
      (size) => "1.".repeat(size),
      (text) => [parsePrefix(text), parseEndpoint(text)],
      20_000,
    );
    assertLinearTime((size) => `${"a-".repeat(size)}:`, parseEndpoint, 20_000);
    assertLinearTime((size) => `${":".repeat(size)}/`, parseInterfaceAddress, 20_000);
    assertLinearTime(discoveredOf, readDiscoveredEndpoints, 300);
  });
});

describe("an object with very many prefixes", () => {
  it("is planned in near-linear time, whatever the prefixes overlap", () => {
    for (const base of ["10.244", "203.0"]) {
      assertLinearTime((size) => peersOf(size, base), planWith, 100);
    }
    assertLinearTime((size) => nodesOf(size, "192.168"), planOfNodes, 100);
  });
});

function discoveredOf(size: number): string {
  const entries = Array.from({ length: size }, (_, i) => {
    const bytes = Buffer.alloc(32, 7);
    bytes.writeUInt32BE(i, 0);
    return [bytes.toString("base64"), { IP: "203.0.113.1", Port: 1 + (i % 65_535) }] as const;
  });
  return JSON.stringify(Object.fromEntries(entries));
}

function prefixesOf(size: number, base: string): string[] {
  return Array.from({ length: size }, (_, i) => `${base}.${(i >> 6) & 255}.${(i & 63) * 4}/30`);
}

/** Returns a Peer with many prefixes, and another whose prefixes contain them all. */
function peersOf(size: number, base: string): PeerObject[] {
  const wide = { ...laptopPeer({ allowedIPs: [`${base}.0.0/15`, `${base}.0.0/16`] }) };
  return [
    wide,
    { metadata: { name: "many" }, spec: { publicKey: key(90), allowedIPs: prefixesOf(size, base) } },
  ];
}

function planWith(peers: readonly PeerObject[]): void {
  planHost(planInput("a1", { peers }));
  planHost(planInput("a2", { peers }));
}

function nodesOf(size: number, base: string): NodeObject[] {
  const texts = prefixesOf(size, base).join(",");
  return twoLocations({ b1: { annotations: { "allowed-location-ips": texts } } });
}

function planOfNodes(nodes: readonly NodeObject[]): void {
  planHost(planInput("a1", { nodes }));
  planHost(planInput("a2", { nodes }));
}
