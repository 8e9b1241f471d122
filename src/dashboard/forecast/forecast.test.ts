import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type InputSketch,
  key,
  laptopPeer,
  NOW,
  type NodeSketch,
  node,
  peer,
  planInput,
  versionWithClaim,
  versionWithLevel,
} from "../../mesh/fixtures.test-kit.ts";
import {
  CLUSTERMESH_LABELS,
  type NodeObject,
  PEER_ANNOTATIONS,
  type PeerObject,
  vouchTag,
} from "../../mesh/index.ts";
import type { FailureForecast } from "../api/index.ts";
import { forecastFailure } from "./index.ts";

const VERSION = versionWithLevel("test");
const NO_ENDPOINT = { annotations: { "force-endpoint": "-" } };
const BEHIND_NAT = { endpoint: "10.0.1.2:51820", keepalive: 10 };

type Overrides = Readonly<Record<string, Partial<NodeSketch> & { readonly cordoned?: true }>>;

/** `a1` is the first node of location `a`. All nodes have a public endpoint and support failover. */
function nodes(names: string, overrides: Overrides = {}): NodeObject[] {
  return names.split(" ").map((name, i) => {
    const object = node({
      name,
      location: name.charAt(0),
      endpoint: `203.0.113.${i + 1}:51820`,
      internalIP: `10.0.${name.charCodeAt(0) - 96}.${name.slice(1)}/24`,
      podCIDR: `10.244.${i}.0/24`,
      key: key(i + 1),
      version: VERSION,
      ...overrides[name],
    });
    return { ...object, spec: { ...object.spec, unschedulable: overrides[name]?.cordoned } };
  });
}

function forecast(failed: string, names: string, overrides: Overrides = {}, sketch: InputSketch = {}) {
  return forecastFailure(planInput("", { nodes: nodes(names, overrides), ...sketch }), failed);
}

/** For example `a1`, or `a to b lap`. */
const lost = ({ lostPaths }: FailureForecast) =>
  lostPaths.map(({ from, to }) =>
    [from.name, ...(to.length > 0 ? ["to"] : []), ...to.map(({ name }) => name)].join(" "),
  );

function joinedPeer(name: string, byte: number, annotations: Record<string, string> = {}): PeerObject {
  const { spec } = peer(name, {
    publicKey: key(byte),
    allowedIPs: [`10.9.0.${byte}/32`],
    endpoint: { dnsOrIP: { ip: `198.51.100.${byte}` }, port: 51820 },
  });
  const labels = Object.fromEntries(Object.values(CLUSTERMESH_LABELS).map((label) => [label, "west"]));
  return { metadata: { name, labels, annotations }, spec };
}

describe("the new leader", () => {
  const claim = { version: versionWithClaim(VERSION, 7, "a") };
  const annotated = { annotations: { leader: "" } };
  const table: readonly (readonly [string, string, Overrides, string | undefined])[] = [
    ["is none for a follower", "a4", {}, undefined],
    ["is none for a standby", "a2", {}, undefined],
    ["is the first standby", "a1", {}, "a2 by failover"],
    ["is not a cordoned standby", "a1", { a2: { cordoned: true } }, "a3 by failover"],
    ["has a public endpoint if possible", "a1", { a2: BEHIND_NAT }, "a3 by failover"],
    ["is the preferred gateway after an earlier failover", "a3", { a3: claim }, "a1 by failover"],
    ["has the leader annotation", "a1", { a1: annotated, a4: annotated }, "a4 by failover"],
    ["is elected while an agent has no failover", "a1", { b1: { version: "old" } }, "a2 by election"],
    ["is elected in a mesh with Kilo", "a1", { b1: { kilo: true } }, "a2 by election"],
    ["is none for the only node of a location", "b1", {}, undefined],
  ];
  for (const [name, failed, overrides, expected] of table) {
    it(name, () => {
      const result = forecast(failed, "a1 a2 a3 a4 b1", overrides);
      assert.equal(result.newLeader && `${result.newLeader.name} by ${result.newLeader.by}`, expected);
      assert.deepEqual(lost(result), [failed]);
    });
  }

  for (const granularity of ["full", "cross"] as const) {
    it(`is none with granularity ${granularity}`, () => {
      const result = forecast("a1", "a1 a2 b1", {}, { options: { granularity }, peers: [laptopPeer()] });
      assert.deepEqual([result.newLeader, result.movedPeers, lost(result)], [undefined, [], ["a1"]]);
    });
  }

  it("replaces a late leader that a neighbour vouches for", () => {
    const [a1 = assert.fail()] = nodes("a1");
    const overrides = {
      a1: { lastSeen: NOW - 100 },
      a2: { version: `${VERSION}+vouch${vouchTag(a1)}` },
    };
    const result = forecast("a1", "a1 a2 b1", overrides, { peers: [laptopPeer()] });
    assert.deepEqual([result.newLeader?.name, result.movedPeers[0]?.gateway], ["a2", "a2"]);
    assert.deepEqual(lost(forecast("a2", "a1 a2 b1", overrides)), ["a2", "a1"]);
  });
});

describe("the lost paths", () => {
  it("are none for an excluded node", () => {
    const result = forecast("a1", "a1 a2 b1", { a1: { lastSeen: NOW - 100 } });
    assert.deepEqual([result.lostPaths, result.notes], [[], ["a1 is excluded from the mesh already."]]);
  });

  it("include the locations and Peers that cannot dial a successor without an endpoint", () => {
    const overrides = { a2: NO_ENDPOINT, c1: NO_ENDPOINT, d1: NO_ENDPOINT };
    const result = forecast("a1", "a1 a2 b1 c1 d1", overrides, {
      peers: [laptopPeer(), joinedPeer("west", 90)],
    });
    assert.deepEqual(lost(result), ["a1", "a to c d", "a to lap"]);
    assert.match(result.lostPaths[1]?.reason ?? "", /^neither Node a2 nor Node c1 has an endpoint/);
    assert.match(result.notes.join("\n"), /has no standby.* 60 s/);
  });

  it("include only the Peers without an endpoint if the successor is behind NAT", () => {
    const result = forecast(
      "a1",
      "a1 a2 b1",
      { a2: BEHIND_NAT },
      { peers: [laptopPeer(), joinedPeer("west", 90)] },
    );
    assert.deepEqual(lost(result), ["a1", "a to lap"]);
    assert.match(result.notes.join("\n"), /a2 is behind NAT.*No standby is left/s);
  });

  it("include the ranges that no other node announces", () => {
    const ranges = (list: string) => ({ annotations: { "allowed-location-ips": list } });
    const overrides = {
      a1: ranges("192.168.1.0/24,192.168.4.0/22"),
      a2: ranges("192.168.1.0/24,192.168.2.0/24,192.168.5.0/24"),
    };
    assert.deepEqual(lost(forecast("a2", "a1 a2 b1", overrides)), ["a2", "192.168.2.0/24"]);
  });

  it("are cut, like the moved Peers", () => {
    const peers = Array.from({ length: 203 }, (_, i) =>
      peer(`p${i}`, { publicKey: key(i + 10), allowedIPs: [`10.5.0.${i + 1}/32`] }),
    );
    const result = forecast("a1", "a1 a2", { a2: BEHIND_NAT }, { peers });
    assert.deepEqual([result.movedPeers.length, result.lostPaths[1]?.to.length], [200, 200]);
    assert.match(result.notes.at(-1) ?? "", /Omitted: 6/);
  });
});

describe("the moved Peers", () => {
  const standby = joinedPeer("west-standby", 91, { [PEER_ANNOTATIONS.probeAddress]: "10.9.0.91" });
  const peers = [laptopPeer(), joinedPeer("west", 90), standby];
  const moved = ({ movedPeers }: FailureForecast) => movedPeers.map((each) => Object.values(each).join(" "));

  it("go to the new leader if they follow, and otherwise to the elected node", () => {
    const result = forecast("a1", "a1 a2 a3 b1", { a2: { cordoned: true } }, { peers });
    assert.deepEqual(moved(result), ["lap a2 false", "west a3 true"]);
    assert.match(result.notes.join("\n"), /static WireGuard file/);
  });

  it("are those that the node serves, whether or not it leads", () => {
    const overrides = { a2: { version: versionWithClaim(VERSION, 1, "a") } };
    const sketch = { peers: [laptopPeer(), joinedPeer("west", 90, { [PEER_ANNOTATIONS.gateways]: "a2" })] };
    assert.deepEqual(moved(forecast("a1", "a1 a2 b1", overrides, sketch)), ["lap a2 false"]);
    assert.deepEqual(moved(forecast("a2", "a1 a2 b1", overrides, sketch)), ["west a1 true"]);
  });
});
