/** The route tables that Kilo produces for its test cluster, plus overlays and dual-stack cases. */
import assert from "node:assert/strict";
import test from "node:test";
import type { Granularity } from "../facts/annotations.ts";
import { key, kiloFixture, node, twoLocations } from "../fixtures.test-kit.ts";
import type { Encapsulation, MeshOptions } from "../options.ts";
import { routeTexts, routingOf, ruleTexts, topologyOf } from "./topology.test-kit.ts";

function routing(hostname: string, options: Partial<MeshOptions>) {
  const topology = topologyOf({ ...kiloFixture(), hostname, options });
  const { local = true, encapsulate = "never", compatibility = "none" } = options;
  return routingOf(topology, { local, encapsulate, compatibility });
}

/** One route for each of two Peers, whose allowed IPs are the same network once their host bits are cleared. */
const PEERS = ["10.5.0.0/24", "10.5.0.0/24"];

/** Appends the same suffix to each destination. */
function lines(destinations: readonly string[], tail: string): string[] {
  return destinations.map((destination) => `${destination} ${tail}`);
}

function viaTunnel(destinations: readonly string[], gateway: string, source?: string): string[] {
  return lines(destinations, `via ${gateway} dev kilo onlink${source === undefined ? "" : ` src ${source}`}`);
}

function peers(source?: string): string[] {
  return lines(PEERS, `dev kilo${source === undefined ? "" : ` src ${source}`}`);
}

const OF_A = ["10.2.1.0/24", "192.168.0.1/32"];
const OF_B_AND_C = ["10.2.2.0/24", "192.168.0.1/32", "10.2.3.0/24", "192.168.0.2/32", "192.168.178.3/32"];
const OF_D = ["10.2.4.0/24"];

const FROM_A = [
  ...viaTunnel(OF_B_AND_C, "10.4.0.2", "192.168.0.1"),
  ...viaTunnel(OF_D, "10.4.0.3", "192.168.0.1"),
  ...peers("192.168.0.1"),
];
const FROM_B = [
  ...viaTunnel(OF_A, "10.4.0.1", "192.168.0.1"),
  ...viaTunnel(OF_D, "10.4.0.3", "192.168.0.1"),
  ...peers("192.168.0.1"),
];
const FROM_C = ["10.4.0.1/32", ...OF_A, "10.4.0.2/32", "10.4.0.3/32", ...OF_D, ...PEERS];
const FROM_D = [...viaTunnel(OF_A, "10.4.0.1"), ...viaTunnel(OF_B_AND_C, "10.4.0.2"), ...peers()];
const FULL_A = [
  ...viaTunnel(["10.2.2.0/24", "192.168.0.1/32", "192.168.178.3/32"], "10.4.0.2", "192.168.0.1"),
  ...viaTunnel(["10.2.3.0/24", "192.168.0.2/32"], "10.4.0.3", "192.168.0.1"),
  ...viaTunnel(OF_D, "10.4.0.4", "192.168.0.1"),
  ...peers("192.168.0.1"),
];
const FULL_B = [
  ...viaTunnel(OF_A, "10.4.0.1", "192.168.0.1"),
  ...viaTunnel(["10.2.3.0/24", "192.168.0.2/32"], "10.4.0.3", "192.168.0.1"),
  ...viaTunnel(OF_D, "10.4.0.4", "192.168.0.1"),
  ...peers("192.168.0.1"),
];
const FULL_C = [
  ...viaTunnel(OF_A, "10.4.0.1", "192.168.0.2"),
  ...viaTunnel(["10.2.2.0/24", "192.168.0.1/32", "192.168.178.3/32"], "10.4.0.2", "192.168.0.2"),
  ...viaTunnel(OF_D, "10.4.0.4", "192.168.0.2"),
  ...peers("192.168.0.2"),
];
const FULL_D = [
  ...viaTunnel(OF_A, "10.4.0.1"),
  ...viaTunnel(["10.2.2.0/24", "192.168.0.1/32", "192.168.178.3/32"], "10.4.0.2"),
  ...viaTunnel(["10.2.3.0/24", "192.168.0.2/32"], "10.4.0.3"),
  ...peers(),
];

interface Table {
  readonly hostname: string;
  readonly granularity: Granularity;
  readonly local: boolean;
  readonly encapsulate: Encapsulation;
  readonly routes: readonly string[];
  readonly rules?: readonly string[];
}

const TABLES: readonly Table[] = [
  ...eachLocality("a", "location", "never", FROM_A),
  { hostname: "a", granularity: "location", local: true, encapsulate: "always", routes: FROM_A },
  { hostname: "b", granularity: "location", local: false, encapsulate: "never", routes: FROM_B },
  {
    hostname: "b",
    granularity: "location",
    local: true,
    encapsulate: "never",
    routes: [...FROM_B, "10.2.3.0/24 via 192.168.0.2 dev priv onlink"],
  },
  {
    hostname: "b",
    granularity: "location",
    local: true,
    encapsulate: "always",
    routes: [
      ...FROM_B,
      "10.2.3.0/24 via 192.168.0.2 dev tunl onlink src 192.168.0.1",
      "192.168.0.2/32 via 192.168.0.2 dev tunl onlink src 192.168.0.1 table 1107",
    ],
    rules: ["from 10.2.2.0/24 to 192.168.0.2/32 table 1107", "to 192.168.0.2/32 iif kilo0 table 1107"],
  },
  {
    hostname: "c",
    granularity: "location",
    local: false,
    encapsulate: "never",
    routes: lines(FROM_C, "via 192.168.0.1 dev priv onlink"),
  },
  {
    hostname: "c",
    granularity: "location",
    local: true,
    encapsulate: "never",
    routes: lines([...FROM_C, "10.2.2.0/24"], "via 192.168.0.1 dev priv onlink"),
  },
  {
    hostname: "c",
    granularity: "location",
    local: true,
    encapsulate: "always",
    routes: [
      ...lines([...FROM_C, "10.2.2.0/24"], "via 192.168.0.1 dev tunl onlink src 192.168.0.2"),
      "192.168.0.1/32 via 192.168.0.1 dev tunl onlink src 192.168.0.2 table 1107",
    ],
    rules: ["from 10.2.3.0/24 to 192.168.0.1/32 table 1107"],
  },
  ...eachLocality("d", "location", "never", FROM_D),
  ...eachLocality("a", "full", "never", FULL_A),
  ...eachLocality("b", "full", "never", FULL_B),
  ...eachLocality("c", "full", "never", FULL_C),
  ...eachLocality("d", "full", "never", FULL_D),
];

function eachLocality(
  hostname: string,
  granularity: Granularity,
  encapsulate: Encapsulation,
  routes: string[],
): Table[] {
  return [true, false].map((local) => ({ hostname, granularity, local, encapsulate, routes }));
}

for (const { hostname, granularity, local, encapsulate, routes, rules = [] } of TABLES) {
  test(`routes match Kilo's on ${hostname} with granularity=${granularity}, local=${local}, encapsulate=${encapsulate}`, () => {
    const candidates = routing(hostname, { granularity, local, encapsulate });
    assert.deepEqual(routeTexts(candidates), [...routes].sort());
    assert.deepEqual(ruleTexts(candidates), [...rules].sort());
  });
}

test("crosssubnet encapsulates only towards gateways outside the node's network", () => {
  const near = {
    internalIP: "10.9.0.1/24",
    location: "x",
    podCIDR: "10.2.1.0/24",
    endpoint: "8.8.8.8:1",
    key: key(1),
  };
  const nodes = [
    node({ name: "near", ...near }),
    node({ name: "same", ...near, internalIP: "10.9.0.2/24", podCIDR: "10.2.2.0/24", key: key(2) }),
    node({ name: "other", ...near, internalIP: "10.9.1.3/24", podCIDR: "10.2.3.0/24", key: key(3) }),
  ];
  const topology = topologyOf({ nodes, hostname: "same" });
  const candidates = routingOf(topology, {
    local: true,
    encapsulate: "crosssubnet",
    compatibility: "none",
  });
  assert.deepEqual(routeTexts(candidates), [
    "10.2.1.0/24 via 10.9.0.1 dev priv onlink",
    "10.2.3.0/24 via 10.9.1.3 dev tunl onlink src 10.9.0.2",
    "10.4.0.1/32 via 10.9.0.1 dev priv onlink",
    "10.9.1.3/32 via 10.9.1.3 dev tunl onlink src 10.9.0.2 table 1107",
  ]);
  assert.deepEqual(ruleTexts(candidates), ["from 10.2.2.0/24 to 10.9.1.3/32 table 1107"]);
});

test("with flannel, a follower's gateway is the base of the leader's pod CIDR", () => {
  const candidates = routing("c", { compatibility: "flannel", local: false, encapsulate: "always" });
  assert.ok(routeTexts(candidates).includes("10.2.1.0/24 via 10.2.2.0 dev tunl onlink src 192.168.0.2"));
});

test("with flannel and --local=false, a leader encapsulates only traffic from the mesh", () => {
  const candidates = routing("b", { compatibility: "flannel", local: false, encapsulate: "crosssubnet" });
  assert.ok(routeTexts(candidates).includes("192.168.0.2/32 via 10.2.3.0 dev tunl onlink table 1107"));
  assert.deepEqual(ruleTexts(candidates), ["to 192.168.0.2/32 iif kilo0 table 1107"]);
});

test("with Cilium, the gateway is the cni-compatibility-ip, or else the base of the pod CIDR", () => {
  const { nodes } = kiloFixture();
  const [a, b, c] = nodes;
  assert.ok(a && b && c);
  const withCilium = {
    ...b,
    metadata: {
      ...b.metadata,
      annotations: { ...b.metadata.annotations, "kilo.squat.ai/cni-compatibility-ip": "10.2.2.9/32" },
    },
  };
  const rules = { local: false, encapsulate: "always", compatibility: "cilium" } as const;
  const through = routingOf(topologyOf({ nodes: [a, withCilium, c], hostname: "c" }), rules);
  assert.ok(routeTexts(through).includes("10.2.1.0/24 via 10.2.2.9 dev tunl onlink src 192.168.0.2"));
  const without = routingOf(topologyOf({ nodes: [a, b, c], hostname: "c" }), rules);
  assert.ok(routeTexts(without).includes("10.2.1.0/24 via 10.2.2.0 dev tunl onlink src 192.168.0.2"));
});

test("a route never has a gateway or source of the other family", () => {
  const nodes = [
    node({
      name: "a",
      endpoint: "8.8.8.8:1",
      internalIP: "10.9.0.1/24",
      location: "x",
      podCIDRs: ["10.2.1.0/24", "fd00:2:1::/64"],
      key: key(1),
    }),
    node({
      name: "b",
      endpoint: "8.8.4.4:1",
      internalIP: "10.9.1.1/24",
      location: "y",
      podCIDRs: ["10.2.2.0/24", "fd00:2:2::/64"],
      key: key(2),
    }),
    node({
      name: "c",
      endpoint: "10.9.1.2:1",
      internalIP: "10.9.1.2/24",
      location: "y",
      podCIDRs: ["10.2.3.0/24", "fd00:2:3::/64"],
      key: key(3),
    }),
  ];
  const rules = { local: true, encapsulate: "never", compatibility: "none" } as const;
  const leader = routeTexts(routingOf(topologyOf({ nodes, hostname: "a" }), rules));
  assert.ok(leader.includes("fd00:2:2::/64 dev kilo"));
  assert.ok(leader.includes("10.2.2.0/24 via 10.4.0.2 dev kilo onlink src 10.9.0.1"));
  const through = routeTexts(routingOf(topologyOf({ nodes, hostname: "c" }), rules));
  assert.deepEqual(
    through.filter((text) => text.startsWith("fd00")),
    [],
  );
});

test("as in Kilo, only followers get a candidate route to an internal IP that is also an endpoint", () => {
  const nodes = twoLocations({ b1: { internalIP: "203.0.113.1/32" } });
  const rules = { local: false, encapsulate: "never", compatibility: "none" } as const;
  const candidates = (hostname: string) => routeTexts(routingOf(topologyOf({ nodes, hostname }), rules));
  assert.deepEqual(candidates("a1"), ["10.244.2.0/24 via 10.4.0.2 dev kilo onlink src 10.0.1.1"]);
  assert.ok(candidates("a2").includes("203.0.113.1/32 via 10.0.1.1 dev priv onlink"));
});
