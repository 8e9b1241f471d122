/** The order of a leader's endpoints, and what the plan does with an internal IP that is one of them. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { formatEndpoint, type PublicKey } from "../../wireguard/index.ts";
import {
  address,
  endpoint,
  K1,
  K2,
  K3,
  KP,
  key,
  laptopPeer,
  learned,
  type NodeSketch,
  node,
  planInput,
  prefix,
} from "../fixtures.test-kit.ts";
import type { NodeObject } from "../objects.ts";
import type { EndpointProgress, OwnHost } from "../options.ts";
import { planAgent } from "../plan/agent.ts";
import { planPeer } from "../plan/external-peer.ts";
import { drops, endpointOf, plan, routes, set } from "../plan/plan.test-kit.ts";
import type { Plan } from "../plan/plan.ts";
import { finish } from "../steps.ts";

type Sketch = Partial<NodeSketch> & { readonly externalIPs?: readonly string[] };

const version = "test+level2";

/** A node that announces its private address, in a location of its own. */
function privateNode(name: string, publicKey: PublicKey, ip: string, sketch: Sketch = {}): NodeObject {
  const podCIDR = `10.244.${name.charCodeAt(0)}.0/24`;
  const defaults = { name, key: publicKey, location: name, podCIDR, version };
  const object = node({ ...defaults, endpoint: `${ip}:51820`, internalIP: `${ip}/24`, ...sketch });
  const addresses = (sketch.externalIPs ?? []).map((address) => ({ type: "ExternalIP", address }));
  return { ...object, status: { addresses } };
}

const a = (sketch?: Sketch) => privateNode("a", K1, "192.168.1.11", sketch);
const b = (sketch?: Sketch, ip = "10.0.2.1") => privateNode("b", K2, ip, sketch);

/** A public node that sees other nodes at these addresses. */
function observer(seen: Record<string, string> = {}): NodeObject {
  const entries = Object.entries(seen).map(([publicKey, IP]) => [publicKey, { IP, Port: 4000, Zone: "" }]);
  const annotations = { "discovered-endpoints": JSON.stringify(Object.fromEntries(entries)) };
  return privateNode("c", K3, "10.0.3.1", { endpoint: "203.0.113.3:51820", annotations });
}

function progress(fields: { answered?: string; skipped?: string[] } = {}): EndpointProgress {
  return {
    announced: undefined,
    answered: fields.answered === undefined ? undefined : endpoint(fields.answered),
    isRecent: true,
    isSearching: fields.answered === undefined || fields.skipped !== undefined,
    skipped: new Set(fields.skipped),
  };
}

/** What the agent of `a` observes. */
function hostOfA(ofB = progress(), own: Partial<OwnHost> = {}): Partial<OwnHost> {
  return {
    publicKey: K1,
    addresses: [address("192.168.1.11")],
    connected: [prefix("192.168.1.0/24")],
    endpointProgress: new Map([[K2, ofB]]),
    ...own,
  };
}

function onA(nodes: NodeObject[], ofB?: EndpointProgress, own?: Partial<OwnHost>): Plan {
  return plan("a", { nodes, own: hostOfA(ofB, own) });
}

function candidatesOfB({ topology }: Plan): string[] {
  const segment = topology.segments.find(({ leader }) => leader.name === "b");
  return (segment?.candidates ?? []).map((candidate) =>
    formatEndpoint(candidate.endpoint).replace(":51820", ""),
  );
}

const isRouted = (planned: Plan, ip: string) => routes(planned).some((route) => route.startsWith(`${ip}/32`));
const trials = (planned: Plan) => set(planned, "trial_new");
const keepaliveTo = ({ state }: Plan, publicKey: PublicKey) =>
  state.mesh?.device.peers.find((peer) => peer.publicKey === publicKey)?.persistentKeepalive;

const EXTERNAL = { externalIPs: ["198.51.100.2"] };
const forced = (text: string) => ({ annotations: { "force-endpoint": text } });

describe("the candidates of a leader", () => {
  const table: [string, NodeObject[], string[]][] = [
    ["start with its ExternalIP", [a(), b(EXTERNAL)], ["198.51.100.2", "10.0.2.1"]],
    [
      "start with its internal IP on this host's LAN",
      [a(), b(EXTERNAL, "192.168.1.12")],
      ["192.168.1.12", "198.51.100.2"],
    ],
    [
      "start with its internal IP if an older agent uses ours",
      [a(), b({ ...EXTERNAL, version: "test" })],
      ["10.0.2.1", "198.51.100.2"],
    ],
    [
      "end with an ExternalIP that several nodes share",
      [a(EXTERNAL), b(EXTERNAL)],
      ["10.0.2.1", "198.51.100.2"],
    ],
    [
      "start with a discovered endpoint",
      [a(), b(EXTERNAL), observer({ [K2]: "198.18.0.2", [K1]: "198.51.100.1" })],
      ["198.18.0.2:4000", "198.51.100.2", "10.0.2.1"],
    ],
    [
      "start with the LAN behind the same router",
      [a(), b({}, "192.168.1.12"), observer({ [K1]: "198.51.100.7", [K2]: "198.51.100.7" })],
      ["192.168.1.12", "198.51.100.7:4000"],
    ],
    [
      "end with a LAN address that is behind another router",
      [a(), b({}, "192.168.1.12"), observer({ [K1]: "198.51.100.7", [K2]: "198.51.100.8" })],
      ["198.51.100.8:4000", "192.168.1.12"],
    ],
    [
      "start with the LAN although 1:1 NAT shows the nodes at different addresses",
      [a(), b(EXTERNAL, "192.168.1.12"), observer({ [K1]: "198.51.100.1", [K2]: "198.51.100.2" })],
      ["192.168.1.12", "198.51.100.2:4000", "198.51.100.2"],
    ],
    ["never include this host's own address", [a(), b(EXTERNAL, "192.168.1.11")], ["198.51.100.2"]],
    ["skip a family that this host cannot send to", [a(), b({ externalIPs: ["2001:db8::2"] })], ["10.0.2.1"]],
    [
      "end with the internal IP of a public node",
      [a(), b({ endpoint: "203.0.113.2:51820" })],
      ["203.0.113.2", "10.0.2.1"],
    ],
    [
      "are only the forced endpoint",
      [a(), b({ ...EXTERNAL, ...forced("203.0.113.2:7") }, "192.168.1.12")],
      ["203.0.113.2:7"],
    ],
    [
      "fall back to the LAN from a port on the same router",
      [a(forced("198.51.100.7:1")), b(forced("198.51.100.7:2"), "192.168.1.12")],
      ["198.51.100.7:2", "192.168.1.12:2"],
    ],
    [
      "have no private fallback if its agent is older, and would route the reply into the tunnel",
      [a({ endpoint: "203.0.113.1:51820" }), b({ endpoint: "203.0.113.2:51820", version: "test" })],
      ["203.0.113.2"],
    ],
    [
      "have no LAN fallback if it runs Kilo",
      [a(forced("198.51.100.7:1")), b({ ...forced("198.51.100.7:2"), kilo: true }, "192.168.1.12")],
      ["198.51.100.7:2"],
    ],
    ["are empty if it declares no endpoint", [a(), b({ ...EXTERNAL, ...forced("-") })], []],
  ];
  for (const [name, nodes, expected] of table)
    it(name, () => assert.deepEqual(candidatesOfB(onA(nodes)), expected));

  it("include both families on a dual-stack host", () => {
    const connected = [prefix("192.168.1.0/24"), prefix("2001:db8:1::/64")];
    const planned = onA([a(), b({ externalIPs: ["2001:db8::2", "198.51.100.2"] })], progress(), {
      connected,
    });
    assert.deepEqual(candidatesOfB(planned), ["198.51.100.2", "[2001:db8::2]", "10.0.2.1"]);
  });

  it("start with the internal IP in one location, for an older agent, or with --prioritise-private-addresses", () => {
    const reports = [{}, { [K2]: "198.51.100.2" }, { [K1]: "198.51.100.1", [K2]: "198.51.100.2" }];
    for (const seen of reports.map(observer)) {
      const nodes = [a(), b({ ...EXTERNAL, location: "a" }), seen];
      const plans = [
        plan("a", { nodes, own: hostOfA(), options: { granularity: "full" } }),
        onA([a(), b({ ...EXTERNAL, version: "test" }), seen]),
        onA([a(), b(EXTERNAL), seen], progress(), { prefersPrivate: true }),
      ];
      for (const planned of plans) assert.equal(endpointOf(planned, K2), "10.0.2.1:51820");
    }
  });

  it("start with the one that has answered, even if an ExternalIP appears later", () => {
    const planned = onA([a(), b(EXTERNAL)], progress({ answered: "10.0.2.1:51820" }));
    assert.deepEqual(candidatesOfB(planned), ["10.0.2.1", "198.51.100.2"]);
  });

  it("start with a newly forced endpoint, even if another one works", () => {
    const working = { ...progress({ answered: "10.0.2.1:51820" }), announced: endpoint("10.0.2.1:51820") };
    assert.equal(endpointOf(onA([a(), b(forced("203.0.113.2:7"))], working), K2), "203.0.113.2:7");
  });

  it("do not include the internal IP once a public endpoint has worked", () => {
    const planned = onA(
      [a(), b({ endpoint: "203.0.113.2:51820" })],
      progress({ answered: "203.0.113.2:51820" }),
    );
    assert.deepEqual(candidatesOfB(planned), ["203.0.113.2"]);
  });

  it("do not include an address that is routed to another node, unless they may share this LAN", () => {
    const twin = privateNode("d", key(7), "192.168.1.12");
    const endpointProgress = new Map([[key(7), progress({ answered: "198.51.100.4:51820" })]]);
    const behind = (router: string) => {
      const nodes = [a(), b({}, "192.168.1.12"), twin, observer({ [K1]: "198.51.100.7", [K2]: router })];
      return candidatesOfB(onA(nodes, progress(), { endpointProgress }));
    };
    assert.deepEqual(behind("198.51.100.8"), ["198.51.100.8:4000"]);
    assert.deepEqual(behind("198.51.100.7"), ["192.168.1.12", "198.51.100.7:4000"]);
  });

  it("give a client the ExternalIP, unless several nodes share it", () => {
    const endpoints = (nodes: NodeObject[]) =>
      planPeer(planInput("a", { nodes, peers: [laptopPeer()] }), "lap")?.peers.map(
        (peer) => peer.endpoint?.address.text,
      );
    assert.deepEqual(endpoints([a(), b(EXTERNAL)]), ["192.168.1.11", "198.51.100.2"]);
    assert.deepEqual(endpoints([a(EXTERNAL), b(EXTERNAL)]), ["192.168.1.11", "10.0.2.1"]);
  });
});

describe("the internal IP of a remote leader", () => {
  const nodes = [a(), b(EXTERNAL)];

  it("gets only WireGuard packets until the tunnel has answered", () => {
    const planned = onA(nodes);
    assert.equal(isRouted(planned, "10.0.2.1"), false);
    assert.deepEqual(set(planned, "absent_internal"), ["10.0.2.1/32"]);
    assert.deepEqual(trials(planned), ["10.0.2.1/32"]);
  });

  it("is routed through a tunnel that ends elsewhere", () => {
    const planned = onA(nodes, progress({ answered: "198.51.100.2:51820" }));
    assert.equal(isRouted(planned, "10.0.2.1"), true);
    assert.deepEqual(trials(planned), []);
  });

  it("gets only WireGuard packets while it is tried as a fallback", () => {
    const planned = onA(nodes, progress({ answered: "198.51.100.2:51820", skipped: ["198.51.100.2:51820"] }));
    assert.equal(endpointOf(planned, K2), "10.0.2.1:51820");
    assert.equal(isRouted(planned, "10.0.2.1"), false);
    assert.ok(drops(planned, "host", "10.0.2.1", "private", "10.0.1.254"));
    assert.deepEqual(trials(planned), []);
  });

  it("is reached directly if packets come from it, whatever the node announces", () => {
    for (const sketch of [EXTERNAL, { endpoint: "203.0.113.2:51820" }, forced("203.0.113.2:51820")]) {
      const planned = onA(
        [a({ keepalive: 5 }), b(sketch), observer({ [K1]: "198.51.100.7" })],
        progress({ answered: "10.0.2.1:51820" }),
      );
      assert.equal(isRouted(planned, "10.0.2.1"), false);
      assert.deepEqual(set(planned, "absent_internal"), []);
      assert.ok(routes(planned).includes("10.244.98.0/24 via 10.4.0.2 mesh"), "no internal IP as the source");
    }
  });

  it("stays open to the host on a local network, as the API server, and in a purely private cluster", () => {
    assert.deepEqual(trials(onA([a(), b(EXTERNAL, "192.168.1.12")])), []);
    assert.deepEqual(trials(onA(nodes, progress(), { apiServer: [address("10.0.2.1")] })), []);
    assert.deepEqual(trials(onA([a(), b()])), []);
    assert.deepEqual(trials(onA([a(), b()], progress(), { apiServer: [address("203.0.113.9")] })), [
      "10.0.2.1/32",
    ]);
  });

  it("stays blocked for pods while a node behind NAT is stale", () => {
    const planned = onA([a(), b({ version: `${version}+nat`, lastSeen: 1 })]);
    assert.deepEqual(set(planned, "absent_internal"), ["10.0.2.1/32"]);
  });

  it("is routed by a follower unless its leader publishes that it sends there", () => {
    const follower = privateNode("f", key(6), "192.168.1.16", { location: "a" });
    const published = onA([a(), follower, b()], progress({ answered: "10.0.2.1:51820" })).published;
    assert.deepEqual(published.discoveredEndpoints, [
      { publicKey: K2, endpoint: endpoint("10.0.2.1:51820") },
    ]);
    const annotations = { "discovered-endpoints": JSON.stringify({ [K2]: { IP: "10.0.2.1", Port: 51820 } }) };
    const isRoutedUnder = (leader: NodeObject) =>
      isRouted(plan("f", { nodes: [leader, follower, b()] }), "10.0.2.1");
    assert.equal(isRoutedUnder(a()), true);
    assert.equal(isRoutedUnder(a({ annotations })), false);
    assert.equal(isRoutedUnder(a({ version: "test" })), false, "an older leader always sends there");
  });
});

describe("a host without a public address", () => {
  it("sends keepalives to public endpoints only", () => {
    const planned = onA([a(), b(), observer()]);
    assert.deepEqual([keepaliveTo(planned, K2), keepaliveTo(planned, K3)], [0, 10]);
    assert.equal(keepaliveTo(plan("c", { nodes: [a(), b(EXTERNAL), observer()] }), K2), 0);
  });

  it("follows its keepalive annotation, including 0", () => {
    for (const keepalive of [0, 25])
      assert.equal(keepaliveTo(onA([a({ keepalive }), observer()]), K3), keepalive);
  });

  it("sends keepalives to a Peer that has a public endpoint", () => {
    const peers = [laptopPeer({ endpoint: { dnsOrIP: { ip: "203.0.113.9" }, port: 7 } })];
    assert.equal(keepaliveTo(plan("a", { nodes: [a()], peers }), KP), 10);
    assert.equal(keepaliveTo(plan("a", { nodes: [a({ keepalive: 2 })], peers }), KP), 2);
    assert.equal(keepaliveTo(plan("a", { nodes: [a()], peers: [laptopPeer()] }), KP), 0);
  });

  it("sends keepalives on private networks if it is seen at a foreign private address", () => {
    assert.equal(keepaliveTo(onA([a(), b(), observer({ [K1]: "10.0.9.9" })]), K2), 10);
  });

  it("announces NAT once it is seen at a foreign address, and keeps announcing it", () => {
    const announced = (nodes: NodeObject[], hasWireGuardFailure = false) => {
      const self = { publicKey: K1, agent: { version, hasWireGuardFailure }, discovered: {} };
      return finish(planAgent(planInput("a", { nodes, own: hostOfA() }), self)).version;
    };
    const seen = observer({ [K1]: "198.51.100.7" });
    assert.equal(announced([a(), observer()]), "test+level2");
    assert.equal(announced([a(), seen]), "test+level2+nat");
    assert.equal(announced([a(), seen], true), "test+level2+nat+no-tunnel");
    assert.equal(announced([a({ version: `${version}+nat` }), observer()]), "test+level2+nat");
  });
});

describe("a public host", () => {
  it("publishes where it sees a node without a keepalive annotation, unless three others do", () => {
    const own = { learned: [learned(K2, "198.51.100.8:4000", 5)], endpointProgress: new Map() };
    const annotations = {
      "discovered-endpoints": JSON.stringify({ [K2]: { IP: "198.51.100.8", Port: 4000 } }),
    };
    const reporters = ["1", "2", "3"].map((name, i) =>
      privateNode(name, key(20 + i), `10.1.${i}.1`, { annotations }),
    );
    const count = (others: NodeObject[]) =>
      plan("c", { nodes: [b(), observer(), ...others], own }).published.discoveredEndpoints.length;
    assert.deepEqual([count(reporters.slice(1)), count(reporters)], [1, 0]);
  });

  it("publishes 1,000 endpoints at most, and those of nodes before those of Peers", () => {
    const keys = Array.from(
      { length: 1_200 },
      (_, i) => Buffer.alloc(32, `${i}.`).toString("base64") as typeof K2,
    );
    const peers = keys.map((publicKey, i) => ({
      metadata: { name: `laptop-${i}` },
      spec: { publicKey, allowedIPs: [`10.5.${i >> 8}.${i & 255}/32`], persistentKeepalive: 10 },
    }));
    const seen = [...keys, K2].map((each, i) => learned(each, `198.51.100.8:${4_000 + i}`, 5));
    const own = { learned: seen, endpointProgress: new Map() };
    const { discoveredEndpoints } = plan("c", { nodes: [b(), observer()], peers, own }).published;
    assert.equal(discoveredEndpoints.length, 1_000);
    assert.ok(discoveredEndpoints.some(({ publicKey }) => publicKey === K2));
  });

  it("does not recreate a Peer behind NAT to retry its private endpoint, which would end its new session", () => {
    const peers = [
      laptopPeer({ persistentKeepalive: 2, endpoint: { dnsOrIP: { ip: "192.168.2.11" }, port: 7 } }),
    ];
    assert.ok(plan("c", { nodes: [observer()], peers }).inboundOnlyPeers.has(KP));
  });
});
