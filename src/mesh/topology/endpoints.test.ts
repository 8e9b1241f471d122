import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseInterfaceAddress, parsePrefix } from "../../ip/index.ts";
import { formatEndpoint, parseEndpoint } from "../../wireguard/index.ts";
import {
  address,
  endpoint,
  K1,
  K3,
  KP,
  laptopPeer,
  learned,
  NOW,
  node,
  twoLocationsWithNat,
} from "../fixtures.test-kit.ts";
import { endpointOf, plan, routes } from "../plan/plan.test-kit.ts";
import { EndpointSelector, isBehindNat } from "./endpoints.ts";

interface Case {
  readonly keepalive?: number;
  /** `home.example` resolves to 198.51.100.50, and `dead.example` does not resolve. */
  readonly announced?: string;
  readonly internalIP?: string;
  /** The learned endpoint of a handshake 5 s ago. */
  readonly live?: string;
  /** Seconds since the last packet was received. */
  readonly silentFor?: number;
  /** The learned endpoint of a handshake an hour ago. */
  readonly remembered?: string;
  /** The endpoint that another node publishes. */
  readonly published?: string;
}

const OLD = "203.0.113.9:40001";
const NEW = "203.0.113.77:51820";
const LAN = "192.168.1.5:51820";

function chosen(sketch: Case): string | undefined {
  const { keepalive = 10, announced, internalIP, live, silentFor, remembered, published } = sketch;
  const internal = internalIP === undefined ? undefined : parseInterfaceAddress(internalIP);
  const own = [
    ...(live === undefined
      ? []
      : [{ ...learned(K3, live, 5), lastReceivedAt: silentFor && NOW - silentFor }]),
    ...(remembered === undefined ? [] : [learned(K3, remembered, 3600)]),
  ];
  const selector = new EndpointSelector({
    learned: own,
    published: published === undefined ? [] : [[{ publicKey: K3, endpoint: endpoint(published) }]],
    resolve: (name) => (name === "home.example" ? [address("198.51.100.50")] : undefined),
    now: NOW,
  });
  const found = selector.select({
    publicKey: K3,
    announced: parseEndpoint(announced ?? ""),
    persistentKeepalive: keepalive,
    internalIPs: internal === undefined ? [] : [internal],
  });
  return found && formatEndpoint(found);
}

describe("a peer that may have moved while its session is still alive", () => {
  const table: [string, Case, string | undefined][] = [
    ["keeps its endpoint while packets arrive", { live: OLD, silentFor: 24, published: NEW }, OLD],
    ["moves to the published endpoint when it is silent", { live: OLD, silentFor: 26, published: NEW }, NEW],
    ["keeps its endpoint when it is silent and nothing is published", { live: OLD, silentFor: 26 }, OLD],
    ["does not fall back to its announced endpoint", { live: OLD, silentFor: 26, announced: NEW }, OLD],
    [
      "may be silent for longer with a longer keepalive",
      { keepalive: 25, live: OLD, silentFor: 60, published: NEW },
      OLD,
    ],
    [
      "may be silent for any time without a keepalive",
      { keepalive: 0, live: OLD, silentFor: 170, published: NEW },
      OLD,
    ],
  ];
  for (const [name, sketch, expected] of table) it(name, () => assert.equal(chosen(sketch), expected));
});

describe("after the session expires, the announced endpoint is used if it is", () => {
  const table: [string, Case, string | undefined][] = [
    ["a new DNS answer", { announced: "home.example:7", remembered: OLD }, "198.51.100.50:7"],
    ["a forced endpoint", { announced: NEW, remembered: OLD }, NEW],
    ["a forced port", { announced: "203.0.113.9:51999", remembered: OLD }, "203.0.113.9:51999"],
    [
      "a forced private address",
      { announced: "10.9.0.6:7", internalIP: "10.9.0.5/24", remembered: OLD },
      "10.9.0.6:7",
    ],
    ["a Peer's private address", { announced: LAN, remembered: OLD }, LAN],
    ["the node's public address", { announced: NEW, internalIP: "203.0.113.77/32", remembered: OLD }, NEW],
    [
      "that of a peer without a keepalive, even during a session",
      { keepalive: 0, announced: NEW, remembered: OLD, live: OLD },
      NEW,
    ],
  ];
  for (const [title, sketch, expected] of table) it(title, () => assert.equal(chosen(sketch), expected));
});

describe("for a peer with a keepalive", () => {
  const table: [string, Case, string | undefined][] = [
    ["the learned endpoint beats the announced one", { announced: NEW, live: OLD }, OLD],
    [
      "the learned endpoint beats a published one",
      { announced: NEW, live: OLD, published: "198.18.0.3:4003" },
      OLD,
    ],
    ["a published endpoint beats the announced one", { announced: NEW, published: OLD }, OLD],
    ["a published endpoint beats that of an expired session", { published: NEW, remembered: OLD }, NEW],
    [
      "but without a keepalive, the announced endpoint beats a published one",
      { keepalive: 0, announced: NEW, published: OLD },
      NEW,
    ],
  ];
  for (const [title, sketch, expected] of table) it(title, () => assert.equal(chosen(sketch), expected));
});

describe("the endpoint of an expired session", () => {
  const table: [string, Case, string | undefined][] = [
    ["is used if nothing is announced", { remembered: OLD }, OLD],
    ["is used if nothing is announced and there is no keepalive", { keepalive: 0, remembered: OLD }, OLD],
    ["is used if the DNS name does not resolve", { announced: "dead.example:7", remembered: OLD }, OLD],
    [
      "is used if the announced endpoint is the private internal IP",
      { announced: LAN, internalIP: "192.168.1.5/24", remembered: OLD },
      OLD,
    ],
    [
      "is not used in that case if there is no keepalive",
      { keepalive: 0, announced: LAN, internalIP: "192.168.1.5/24", remembered: OLD },
      LAN,
    ],
    ["is absent, so the private endpoint is used", { announced: LAN, internalIP: "192.168.1.5/24" }, LAN],
    ["is absent and nothing is announced, so there is no endpoint", {}, undefined],
    [
      "is absent and a loopback address is announced, so there is no endpoint",
      { announced: "127.0.0.1:7" },
      undefined,
    ],
  ];
  for (const [title, sketch, expected] of table) it(title, () => assert.equal(chosen(sketch), expected));
});

it("a node is behind NAT if it has a keepalive and announces its private internal IP", () => {
  const behindNat = (announced: string, persistentKeepalive: number, internalIP: string) => {
    const internal = parseInterfaceAddress(internalIP);
    assert.ok(internal);
    return isBehindNat({ announced: parseEndpoint(announced), persistentKeepalive, internalIPs: [internal] });
  };
  assert.equal(behindNat(LAN, 10, "192.168.1.5/24"), true);
  assert.equal(behindNat(LAN, 0, "192.168.1.5/24"), false);
  assert.equal(behindNat(LAN, 10, "192.168.1.6/24"), false);
  assert.equal(behindNat("203.0.113.1:7", 10, "203.0.113.1/24"), false);
  assert.equal(behindNat("home.example:7", 10, "192.168.1.5/24"), false);
});

describe("endpoints in a host's plan", () => {
  const publishes = (publicKey: string, ip: string, port: number) => ({
    "discovered-endpoints": JSON.stringify({ [publicKey]: { IP: ip, Port: port, Zone: "" } }),
  });

  it("follow a changed DNS name after the session expires", () => {
    const peers = [
      laptopPeer({ persistentKeepalive: 10, endpoint: { dnsOrIP: { dns: "home.example" }, port: 7 } }),
    ];
    const own = { learned: [learned(KP, "198.18.1.1:7", 200)] };
    const planned = plan("a1", { peers, own, resolve: () => [address("198.18.1.2")] });
    assert.equal(endpointOf(planned, KP), "198.18.1.2:7");
  });

  it("prefer the host's address family for a DNS name", () => {
    const peers = [laptopPeer({ endpoint: { dnsOrIP: { dns: "home.example" }, port: 7 } })];
    const selected = (family: 4 | 6 | undefined, ...answer: string[]) =>
      endpointOf(plan("a1", { peers, own: { family }, resolve: () => answer.map(address) }), KP);
    assert.equal(selected(6, "198.18.1.2", "2001:db8::2"), "[2001:db8::2]:7");
    assert.equal(selected(4, "198.18.1.2", "2001:db8::2"), "198.18.1.2:7");
    assert.equal(selected(undefined, "198.18.1.2", "2001:db8::2"), "198.18.1.2:7");
    assert.equal(selected(6, "198.18.1.2"), "198.18.1.2:7");
  });

  it("ignore what this host published for a session that has expired", () => {
    const peers = [
      laptopPeer({ persistentKeepalive: 10, endpoint: { dnsOrIP: { ip: "198.18.1.2" }, port: 7 } }),
    ];
    const nodes = twoLocationsWithNat({ a1: { annotations: publishes(KP, "198.18.1.1", 7) } });
    const dead = { learned: [learned(KP, "198.18.1.1:7", 200)] };
    assert.equal(endpointOf(plan("a1", { nodes, peers, own: dead }), KP), "198.18.1.2:7");
    assert.equal(
      endpointOf(plan("a1", { nodes, peers }), KP),
      "198.18.1.1:7",
      "unless the device has learned nothing",
    );
  });

  it("use the last learned endpoint of a node behind NAT instead of its private one", () => {
    const nodes = twoLocationsWithNat({ b1: { internalIP: "192.168.1.5/24" } });
    const own = { learned: [learned(K3, OLD, 3600)] };
    assert.equal(endpointOf(plan("a1", { nodes, own }), K3), OLD);
  });

  it("ignore what a stale node publishes", () => {
    const c1 = {
      name: "c1",
      podCIDR: "10.244.3.0/24",
      endpoint: "192.0.2.1:7",
      key: KP,
      annotations: publishes(K3, "203.0.113.9", 40001),
    };
    const at = (lastSeen: number) =>
      plan("a1", { nodes: [...twoLocationsWithNat(), node({ ...c1, lastSeen })] });
    assert.equal(endpointOf(at(NOW), K3), OLD);
    assert.equal(endpointOf(at(NOW - 3600), K3), "192.168.1.5:51820");
  });

  it("prefer a public published endpoint over a private one, in either node order", () => {
    const [lan, outside] = [publishes(KP, "192.168.20.50", 7), publishes(KP, "198.51.100.7", 4001)];
    const peers = [laptopPeer({ persistentKeepalive: 10, endpoint: undefined })];
    for (const [a2, b1] of [
      [lan, outside],
      [outside, lan],
    ] as const) {
      const nodes = twoLocationsWithNat({ a2: { annotations: a2 }, b1: { annotations: b1 } });
      assert.equal(endpointOf(plan("a1", { nodes, peers }), KP), "198.51.100.7:4001");
    }
  });

  it("prefer the shared LAN behind the same router, because hairpin NAT is rare", () => {
    const peers = [laptopPeer({ persistentKeepalive: 10, endpoint: undefined })];
    const seen = { [KP]: { IP: "198.51.100.7", Port: 4001 }, [K1]: { IP: "198.51.100.7", Port: 4002 } };
    const outside = { "discovered-endpoints": JSON.stringify(seen) };
    const nodes = twoLocationsWithNat({
      a2: { annotations: outside },
      b1: { annotations: publishes(KP, "192.168.20.50", 7) },
    });
    const selected = (network: string) => {
      const connected = [parsePrefix(network)].flatMap((prefix) => prefix ?? []);
      return endpointOf(plan("a1", { nodes, peers, own: { connected, publicKey: K1 } }), KP);
    };
    assert.equal(selected("192.168.20.0/24"), "192.168.20.50:7");
    assert.equal(selected("192.168.1.0/24"), "198.51.100.7:4001");
  });

  it("ignore a published endpoint inside a remote allowed-location-ip", () => {
    const office = {
      "allowed-location-ips": "192.168.20.0/24",
      ...publishes(KP, "192.168.20.50", 7),
    };
    const nodes = twoLocationsWithNat({ b1: { annotations: office } });
    const planned = plan("a1", {
      nodes,
      peers: [laptopPeer({ persistentKeepalive: 10, endpoint: undefined })],
    });
    assert.equal(endpointOf(planned, KP), undefined);
    assert.ok(routes(planned).some((route) => route.startsWith("192.168.20.0/24 via")));
  });
});
