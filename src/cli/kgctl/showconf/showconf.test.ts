import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import {
  address,
  type InputSketch,
  K1,
  K3,
  key,
  laptopPeer,
  NOW,
  peer,
  planInput,
  prefix,
  twoLocations,
  twoLocationsWithNat,
  versionWithClaim,
  versionWithLevel,
} from "../../../mesh/fixtures.test-kit.ts";
import { type PlanInput, planHost } from "../../../mesh/index.ts";
import { exportNode, exportPeer, nodeConfig, peerConfig } from "../../../vpn/peers/index.ts";
import { encodeLines } from "../../framework/lines.ts";
import { warningsText } from "../../output/warnings.ts";
import { exportedText, interfaceText } from "./formats.ts";
import { PRESHARED_KEY, sampleMesh } from "./mesh.test-kit.ts";

const inputOf = (sketch: InputSketch) => planInput("", sketch);
const SERVICES = [prefix("10.96.0.0/12"), prefix("10.244.0.0/24")];

/** Expected output is in test/golden/kgctl. UPDATE_GOLDEN=1 rewrites it. */
const GOLDEN: Record<string, (input: PlanInput) => string> = {
  "node.conf": (input) => encodeLines(interfaceText(nodeConfig(input, "east-2"))),
  "node.as-peer.conf": (input) =>
    encodeLines(exportedText(exportNode(input, "east-2"), SERVICES, "wireguard")),
  "node.as-peer.yaml": (input) => encodeLines(exportedText(exportNode(input, "east-2"), SERVICES, "yaml")),
  "node.as-peer.json": (input) => encodeLines(exportedText(exportNode(input, "edge"), [], "json")),
  "peer.conf": (input) => encodeLines(interfaceText(peerConfig(input, "lap"))),
  "peer.as-peer.yaml": (input) => encodeLines(exportedText(exportPeer(input, "lap"), [], "yaml")),
};

describe("showconf", () => {
  for (const [file, print] of Object.entries(GOLDEN)) {
    it(`prints ${file}, whatever the order of the objects and the DNS answers`, async () => {
      const { nodes, peers } = sampleMesh();
      const text = print(inputOf({ nodes, peers }));
      const path = `test/golden/kgctl/showconf-${file}`;
      if (process.env.UPDATE_GOLDEN !== undefined) await writeFile(path, text);
      assert.equal(text, await readFile(path, "utf8"));
      const resolve = () => [address("203.0.113.77")];
      assert.equal(print(inputOf({ nodes: nodes.toReversed(), peers: peers.toReversed(), resolve })), text);
    });
  }

  for (const granularity of ["location", "cross", "full"] as const) {
    for (const kilo of [false, true]) {
      it(`agrees with the agents for granularity ${granularity}${kilo ? " in a mixed mesh" : ""}`, () => {
        const announces = { annotations: { "wireguard-ip": "10.4.0.9/16" } };
        const input = inputOf({
          ...sampleMesh({ "west-1": announces, edge: { kilo } }),
          options: { granularity },
        });
        const tunnel = planHost({ ...input, hostname: "west-1" }).topology.wireguardIP?.address.text;
        assert.equal(tunnel === "10.4.0.9", !kilo);
        assert.equal(exportNode(input, "west-1").allowedIPs.at(-1)?.text, `${tunnel}/32`);
        assert.ok(
          encodeLines(interfaceText(peerConfig(input, "lap"))).includes(
            ` ${tunnel}/32\nEndpoint = [2001:db8::3]`,
          ),
        );
        const device = planHost({ ...input, hostname: "east-2" }).state.mesh?.device;
        const claims = (peers: ReturnType<typeof nodeConfig>["peers"] = []) =>
          peers.flatMap((each) => each.allowedIPs.map(({ text }) => `${each.publicKey} ${text}`)).sort();
        assert.deepEqual(claims(nodeConfig(input, "east-2").peers), claims(device?.peers));
      });
    }
  }

  it("prints a preshared key only for the two ends of its tunnels", () => {
    const input = inputOf(sampleMesh());
    assert.ok(!encodeLines(interfaceText(peerConfig(input, "office"))).includes(PRESHARED_KEY));
    assert.ok(!encodeLines(exportedText(exportNode(input, "east-2"), [], "yaml")).includes(PRESHARED_KEY));
  });

  it("keeps host bits in a Peer object, but not where `ip route` would read them", () => {
    const exported = exportPeer(inputOf({ peers: [laptopPeer({ allowedIPs: ["10.5.0.1/24"] })] }), "lap");
    assert.match(encodeLines(exportedText(exported, [], "yaml")), /- 10\.5\.0\.1\/24\n/);
    assert.match(encodeLines(exportedText(exported, [], "wireguard")), /= 10\.5\.0\.0\/24\n/);
  });

  it("exports a node without an endpoint", () => {
    const nodes = twoLocations({ b1: { annotations: { "force-endpoint": "-" } } });
    assert.doesNotMatch(
      encodeLines(exportedText(exportNode(inputOf({ nodes }), "b1"), [], "yaml")),
      /endpoint/,
    );
  });

  it("limits the warnings", () => {
    const peers = Array.from({ length: 12 }, (_, i) => peer(`broken-${i}`, {}));
    const lines = encodeLines(warningsText(nodeConfig(inputOf({ peers }), "a1").problems)).split("\n");
    assert.match(lines[0] ?? "", /^kgctl: warning: Peer broken-0: spec\.publicKey .*\(peer-without-key\)$/);
    assert.deepEqual(lines.slice(10), ["kgctl: warning: 2 more; kgctl doctor lists them", ""]);
  });
});

describe("showconf for a leader behind NAT", () => {
  const discovered = (IP: string, Port: number) => ({
    a1: { annotations: { "discovered-endpoints": JSON.stringify({ [K3]: { IP, Port, Zone: "" } }) } },
  });
  const undiscovered = twoLocationsWithNat({ b1: { endpoint: "10.0.2.1:51820" } });
  const sectionOfB1 = (sketch: InputSketch) => {
    const { peers, problems } = peerConfig(inputOf(sketch), "lap");
    return encodeLines(interfaceText({ peers: peers.slice(1) })) + encodeLines(warningsText(problems));
  };

  it("exports the discovered endpoint and the keepalive", () => {
    const input = inputOf({ nodes: twoLocationsWithNat(discovered("198.51.100.7", 4000)) });
    const text = encodeLines(exportedText(exportNode(input, "b1"), [], "yaml"));
    assert.match(text, /ip: 198\.51\.100\.7\n {4}port: 4000\n {2}persistentKeepalive: 10\n/);
  });

  it("keeps its DNS name unless it was discovered elsewhere", () => {
    const endpointAt = (ip: string, port: number) => {
      const nodes = twoLocationsWithNat({ ...discovered(ip, port), b1: { endpoint: "b1.example:51820" } });
      const text = sectionOfB1({ nodes, peers: [laptopPeer()], resolve: () => [address("198.51.100.7")] });
      return /Endpoint = (.*)/.exec(text)?.[1];
    };
    assert.equal(endpointAt("198.51.100.7", 51820), "b1.example:51820");
    assert.equal(endpointAt("198.51.100.7", 4000), "198.51.100.7:4000");
    assert.equal(endpointAt("198.51.100.8", 51820), "198.51.100.8:51820");
  });

  it("gives its private endpoint only to a Peer that it cannot reach", () => {
    assert.match(
      sectionOfB1({ nodes: undiscovered, peers: [laptopPeer()] }),
      /= 10\.244\.2\.0\/24, 10\.4\.0\.2\/32\nEndpoint = 10\.0\.2\.1:51820\n.*only its own network/s,
    );
    const server = laptopPeer({ endpoint: { dnsOrIP: { ip: "203.0.113.9" }, port: 51820 } });
    assert.match(
      sectionOfB1({ nodes: undiscovered, peers: [server] }),
      /10\.0\.2\.1\/32, 10\.4\.0\.2\/32\nPersistentKeepalive.*must wait for this node/s,
    );
  });
});

describe("showconf errors", () => {
  it("exports only the elected node after a failover", () => {
    const version = versionWithLevel("test");
    const a2 = { version: versionWithClaim(version, 1, "A") };
    const input = inputOf({ nodes: twoLocations({ a1: { version }, a2, b1: { version } }) });
    assert.equal(exportNode(input, "a1").publicKey, K1);
    assert.throws(() => exportNode(input, "a2"), /for static files; the elected leader of location:A is a1$/);
  });

  const peers = [laptopPeer(), peer("keyless", { allowedIPs: ["10.5.0.2/32"] })];
  const copy = peer("copy", { publicKey: K1, allowedIPs: ["10.5.0.3/32"] });
  const cases: readonly [kind: "node" | "peer", name: string, sketch: InputSketch, message: RegExp][] = [
    ["node", "a2", {}, /^Node a2 is not a leader.*the leader of location:A is a1$/],
    ["node", "b11", {}, /^the cluster has no Node named "b11" \(did you mean b1\?\)$/],
    ["node", "lap", { peers }, /did you mean showconf peer lap\?/],
    ["peer", "lpa", { peers }, /no Peer named "lpa" \(did you mean lap\?\)$/],
    [
      "node",
      "b1",
      { nodes: twoLocations({ b1: { lastSeen: NOW - 600 } }) },
      /not in the mesh: last check-in/,
    ],
    ["node", "b1", { nodes: twoLocations({ b1: { key: key(1) } }) }, /same public key as Node a1/],
    [
      "node",
      "b1",
      { options: { granularity: "full", subnet: prefix("10.4.0.0/31") } },
      /subnet 10\.4\.0\.0\/31 has no tunnel address left$/,
    ],
    ["peer", "keyless", { peers }, /^Peer keyless is not in the mesh: spec\.publicKey/],
    ["peer", "copy", { peers: [copy] }, /same public key as Node a1/],
  ];
  for (const [kind, name, sketch, message] of cases) {
    it(`${kind} ${name}: ${message.source}`, () => {
      for (const show of kind === "node" ? [nodeConfig, exportNode] : [peerConfig, exportPeer])
        assert.throws(() => show(inputOf(sketch), name), { name: "InputError", message });
    });
  }

  it("a Peer's file is never empty", () => {
    assert.throws(() => peerConfig(inputOf({ nodes: [], peers }), "lap"), /no node is in the mesh/);
  });
});
