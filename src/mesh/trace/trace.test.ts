import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseAddress } from "../../ip/index.ts";
import {
  address,
  type InputSketch,
  key,
  laptopPeer,
  NOW,
  node,
  peer,
  planInput,
  twoLocations,
  twoLocationsWithNat,
} from "../fixtures.test-kit.ts";
import { type Path, type Trace, TracedMesh, tracePath } from "./index.ts";

const [POD_A1, POD_A2, POD_B1, POD_B2] = ["10.244.0.5", "10.244.1.5", "10.244.2.5", "10.244.3.5"];

/** Locations A and B with two nodes each, led by a1 and b1. */
function fourNodes(overrides: Parameters<typeof twoLocations>[0] = {}) {
  const b2 = {
    endpoint: "10.0.2.2:51820",
    internalIP: "10.0.2.2/24",
    podCIDR: "10.244.3.0/24",
    ...overrides.b2,
  };
  return [...twoLocations(overrides), node({ name: "b2", location: "B", key: key(4), ...b2 })];
}

function tryTrace(from: string, to: string, sketch: InputSketch = {}, via?: string): Trace | undefined {
  const mesh = new TracedMesh(planInput("", { nodes: fourNodes(), peers: [laptopPeer()], ...sketch }));
  const terminal = (text: string) =>
    parseAddress(text) === undefined
      ? (mesh.nodeTerminal(text) ?? mesh.peerTerminal(text) ?? assert.fail(text))
      : mesh.addressTerminal(address(text));
  return tracePath(mesh, terminal(from), terminal(to), { via });
}

const trace = (...args: Parameters<typeof tryTrace>) => tryTrace(...args) ?? assert.fail("no common family");

/** For example `pod local a2 ipip a1 masquerade(10.0.1.1) uplink 192.0.2.9`. */
function hops(path: Path | null): string {
  const name = (place: Trace["request"]["hops"][0]["to"]) => (place.kind === "pod" ? "pod" : place.name);
  return (path?.hops ?? [])
    .flatMap((hop, index) => [
      ...(index === 0 ? [name(hop.from)] : []),
      ...(hop.masqueraded ? [`masquerade(${hop.source})`] : []),
      hop.transport,
      name(hop.to),
    ])
    .join(" ");
}

describe("tracePath between pods", () => {
  const table: readonly (readonly [InputSketch["options"], string, string])[] = [
    [{}, POD_B2, "a2 direct a1 wireguard b1 direct b2"],
    [{}, POD_A1, "a2 direct a1"],
    [{}, "10.244.1.6", "a2"],
    [{ encapsulate: "always" }, POD_B2, "a2 ipip a1 wireguard b1 ipip b2"],
    [{ encapsulate: "crosssubnet" }, POD_B2, "a2 direct a1 wireguard b1 direct b2"],
    [{ granularity: "full" }, POD_B2, "a2 wireguard b2"],
    [{ granularity: "full", encapsulate: "always" }, POD_A1, "a2 wireguard a1"],
    [{ granularity: "cross", encapsulate: "always" }, POD_B2, "a2 wireguard b2"],
    [{ granularity: "cross", encapsulate: "always" }, POD_A1, "a2 ipip a1"],
    [{ local: false, cni: false }, POD_B2, "a2 direct a1 wireguard b1 overlay b2"],
    [
      { local: false, cni: false, compatibility: "flannel", encapsulate: "always" },
      POD_B1,
      "a2 overlay a1 wireguard b1",
    ],
  ];
  for (const [options = {}, to, expected] of table) {
    it(`follows ${expected} with ${JSON.stringify(options)}`, () => {
      const { request, reachable } = trace(POD_A2, to, { options });
      assert.equal(hops(request), `pod local ${expected} local pod`);
      assert.equal(reachable, true);
      for (const hop of request.hops) {
        assert.deepEqual([hop.source, hop.destination], [POD_A2, to]);
        assert.equal(hop.encrypted, hop.transport === "wireguard");
      }
    });
  }

  for (const [compatibility, hop] of [
    ["flannel", "overlay"],
    ["cilium", "ipip"],
  ] as const) {
    it(`keeps the source towards a Peer beside ${compatibility}, which masquerades towards other hosts`, () => {
      const options = { compatibility, cni: false, local: false, encapsulate: "always" } as const;
      const toPeer = trace(POD_A2, "lap", { options });
      assert.equal(hops(toPeer.request), `pod local a2 ${hop} a1 wireguard lap`);
      assert.equal(hops(toPeer.reply), "lap wireguard a1 overlay a2 local pod");
      const outside = trace(POD_A2, "192.0.2.9", { options });
      assert.equal(hops(outside.request), "pod local a2 masquerade(10.0.1.2) uplink 192.0.2.9");
      assert.equal(outside.reachable, true);
    });
  }

  it("names the route of each node", () => {
    const { request, symmetric } = trace(POD_A2, POD_B2);
    assert.deepEqual(
      request.hops.map(({ route }) => route),
      [
        null,
        ...["10.0.1.1", "10.4.0.2", "10.0.2.2"].map((via) => `10.244.3.0/24 via ${via}`),
        "10.244.3.0/24",
      ],
    );
    assert.equal(symmetric, true);
  });

  it("stops at the unreachable route for a stale node, and says why", () => {
    const result = trace(POD_A2, POD_B2, { nodes: fourNodes({ b2: { lastSeen: NOW - 3600 } }) });
    assert.deepEqual([hops(result.request), result.reachable, result.reply], ["pod local a2", false, null]);
    assert.match(
      String(result.request.reason),
      /^Node a2 has an unreachable route for 10.244.3.0\/24 \(Node b2: last check-in/,
    );
  });

  it("has no plan to follow on a stale node", () => {
    const { request } = trace(POD_B2, POD_A2, { nodes: fourNodes({ b2: { lastSeen: NOW - 3600 } }) });
    assert.match(String(request.reason), /^Node b2 is not in the mesh: last check-in/);
  });

  it("fails if neither leader has an endpoint for the other", () => {
    const hidden = { endpoint: "nowhere.example:51820" };
    const nodes = twoLocations({ a1: hidden, b1: hidden }).filter(({ metadata }) => metadata.name !== "a2");
    assert.equal(
      trace(POD_A1, POD_B1, { nodes }).request.reason,
      "neither Node a1 nor Node b1 has an endpoint for the other",
    );
  });
});

describe("tracePath with nodes", () => {
  it("applies policy rules that match the source", () => {
    const sketch = { options: { encapsulate: "always" } } as const;
    const { request } = trace(POD_A2, "a1", sketch);
    assert.equal(hops(request), "pod local a2 ipip a1");
    assert.equal(request.hops[1]?.route, "10.0.1.1/32 via 10.0.1.1 table 1107");
    assert.equal(hops(trace("a2", "a1", sketch).request), "a2 direct a1");
  });

  it("applies policy rules that match the input link", () => {
    const { request, reply, symmetric } = trace("a1", "b2", { options: { encapsulate: "always" } });
    assert.deepEqual(
      [hops(request), hops(reply), symmetric],
      ["a1 wireguard b1 ipip b2", "b2 ipip b1 wireguard a1", true],
    );
  });

  it("shows a reply that takes another path", () => {
    const overlay = trace(POD_A2, POD_B2, { options: { local: false, cni: false } });
    assert.deepEqual(
      [hops(overlay.reply), overlay.symmetric],
      ["pod local b2 direct b1 wireguard a1 overlay a2 local pod", false],
    );
  });

  it("sends from the address that the route selects", () => {
    assert.equal(trace("a1", POD_B1).from.address, "10.0.1.1");
    assert.equal(trace("a1", "10.4.0.2").from.address, "10.4.0.1");
  });

  it("reaches a public endpoint outside the mesh, also from behind NAT", () => {
    const { request, reply } = trace(POD_B1, "198.51.100.1", { nodes: twoLocationsWithNat() });
    assert.equal(hops(request), "pod local b1 masquerade(10.0.2.1) uplink a1");
    assert.equal(hops(reply), "a1 uplink b1 local pod");
  });

  it("shows replies in the mesh to a request that bypasses it, if a leader's endpoint is its internal IP", () => {
    const { request, reply } = trace("a2", "b1", {
      nodes: fourNodes({ b1: { endpoint: "10.0.2.1:51820", annotations: { leader: "" } } }),
    });
    assert.deepEqual([hops(request), hops(reply)], ["a2 uplink b1", "b1 wireguard a1 direct a2"]);
  });

  it("masquerades nodes behind their leader, and has no path to them, without --route-internal-ip", () => {
    const sketch = { options: { routeInternalIP: false } };
    const { request, reachable } = trace("a2", POD_B1, sketch);
    assert.deepEqual(
      [hops(request), reachable],
      ["a2 direct a1 masquerade(10.4.0.1) wireguard b1 local pod", true],
    );
    assert.match(String(trace(POD_A1, "b2", sketch).request.reason), /no mesh route to 10.0.2.2/);
  });

  it("ends at the tunnel of a stale leader, and gives the reason", () => {
    const stale = { lastSeen: NOW - 3600 };
    const { request, reachable } = trace(POD_A2, POD_B1, {
      nodes: fourNodes({ b1: { ...stale, annotations: { "wireguard-ip": "10.4.0.2/16" } }, b2: stale }),
    });
    assert.equal(reachable, false);
    assert.match(
      String(request.reason),
      /^the tunnel leads to a node that is not in the mesh \(Node b1: last/,
    );
  });

  it("stops a pod on the way to a stale follower's internal IP", () => {
    const { request } = trace(POD_A2, "b2", {
      nodes: fourNodes({ b2: { lastSeen: NOW - 3600, endpoint: "203.0.113.2:51820" } }),
    });
    assert.match(String(request.reason), /^Node a2 has an unreachable route for 10.0.2.2\/32 \(Node b2: /);
  });

  it("notices when another node has the address", () => {
    const { request } = trace(POD_A1, "b2", { nodes: fourNodes({ b2: { internalIP: "10.0.1.2/24" } }) });
    assert.match(String(request.reason), /^the packet reaches Node a2, which also has 10.0.1.2/);
  });

  it("has no hops from a node to itself", () => {
    const { request, reachable } = trace("a1", "a1");
    assert.deepEqual([request.hops, reachable], [[], true]);
  });
});

describe("tracePath with Peers", () => {
  it("enters at the leader of the destination", () => {
    const { request, symmetric } = trace("lap", POD_B2);
    assert.deepEqual([hops(request), symmetric], ["lap wireguard b1 direct b2 local pod", true]);
    assert.equal(hops(trace(POD_A2, "lap").request), "pod local a2 direct a1 wireguard lap");
  });

  it("reaches the internet only through a gateway", () => {
    assert.equal(trace("lap", "192.0.2.9").request.reason, "Peer lap does not route 192.0.2.9 into the mesh");
    const { request, reply } = trace("lap", "192.0.2.9", {}, "b1");
    assert.equal(hops(request), "lap wireguard b1 masquerade(203.0.113.1) uplink 192.0.2.9");
    assert.equal(hops(reply), "192.0.2.9 uplink b1 wireguard lap");
    assert.deepEqual(
      reply?.hops.map(({ destination }) => destination),
      ["203.0.113.1", "10.5.0.1"],
    );
  });

  it("checks the allowed IPs of the receiver", () => {
    // The Peer loses the /24 to a pod CIDR, so no leader accepts that source from it.
    const peers = [laptopPeer({ allowedIPs: ["10.5.0.1/32", "10.244.0.0/24"] })];
    const mesh = new TracedMesh(planInput("", { peers }));
    const from = { kind: "peer", name: "lap", addresses: [address(POD_A1)] } as const;
    const result = tracePath(mesh, from, mesh.addressTerminal(address(POD_B1)));
    assert.match(
      String(result?.request.reason),
      /^Node b1 drops the packet: 10.244.0.5 is not among its allowed IPs for Peer lap/,
    );
  });

  it("fails for replies that a node refuses to route", () => {
    const peers = [laptopPeer({ allowedIPs: ["192.0.0.0/2"] })];
    const { request, reply, reachable } = trace("203.0.113.77", POD_A1, { peers });
    assert.deepEqual([request.outcome, reply?.outcome, reachable], ["delivered", "failed", false]);
  });

  it("has no path between Peers, or for a Peer that is not accepted", () => {
    const other = (publicKey: string) => [
      laptopPeer(),
      peer("other", { publicKey, allowedIPs: ["10.6.0.0/24"] }),
    ];
    const between = trace("lap", "other", { peers: other(key(9)) });
    assert.deepEqual(
      [between.to.address, between.request.reason],
      ["10.6.0.1", "the mesh does not carry traffic between Peers"],
    );
    assert.match(
      String(trace("other", POD_A1, { peers: other(key(1)) }).request.reason),
      /same public key as Node a1/,
    );
  });

  it("cannot start a handshake with an undiscovered leader behind NAT", () => {
    const { request } = trace("lap", POD_B1, {
      nodes: twoLocationsWithNat({ b1: { endpoint: "10.0.2.1:51820" } }),
    });
    assert.equal(request.reason, "neither Peer lap nor Node b1 has an endpoint for the other");
  });

  it("needs a common address family", () => {
    assert.equal(
      tryTrace("lap", POD_A1, { peers: [laptopPeer({ allowedIPs: ["fd00::1/128"] })] }),
      undefined,
    );
  });
});

describe("tracePath with other hosts", () => {
  const nodes = fourNodes({ b2: { annotations: { "allowed-location-ips": "10.0.2.200/32" } } });

  it("masquerades a pod on its own node", () => {
    const { request, reachable } = trace(POD_A1, "192.0.2.9");
    assert.equal(hops(request), "pod local a1 masquerade(198.51.100.1) uplink 192.0.2.9");
    assert.deepEqual([request.outcome, reachable], ["external", true]);
  });

  it("masquerades where the packet enters the location of an allowed-location-ip", () => {
    const { request, symmetric } = trace(POD_A1, "10.0.2.200", { nodes });
    assert.deepEqual(
      [hops(request), symmetric],
      ["pod local a1 wireguard b1 masquerade(10.0.2.1) direct 10.0.2.200", true],
    );
  });

  it("starts from an allowed-location-ip at its leader", () => {
    const { request, symmetric } = trace("10.0.2.200", POD_A1, { nodes });
    assert.deepEqual([hops(request), symmetric], ["10.0.2.200 direct b1 wireguard a1 local pod", true]);
  });
});
