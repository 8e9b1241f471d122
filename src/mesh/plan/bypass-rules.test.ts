/** Plans a1 beside the rules of other programs, and follows packets through a model of the kernel's rules. */
import assert from "node:assert/strict";
import test from "node:test";
import { containsAddress, parseInterfaceAddress } from "../../ip/index.ts";
import { publicKeyFromBytes } from "../../wireguard/index.ts";
import { ruleKey } from "../changes/diff.ts";
import {
  address,
  type InputSketch,
  key,
  laptopPeer,
  node,
  prefix,
  twoLocations,
  versionWithLevel,
} from "../fixtures.test-kit.ts";
import type { Rule } from "../host-state.ts";
import { LOCAL_TABLE, MAIN_TABLE } from "../names.ts";
import type { ForeignRoute, ForeignRule } from "../options.ts";
import { describeForeignRouting } from "./foreign-routing.ts";
import { plan } from "./plan.test-kit.ts";

const NODE = "10.0.1.1";
const POD = "10.244.0.5";
const LINKS = [
  { name: "tailscale0", kind: "tun", up: true, mtu: 1280, addresses: [] },
  {
    name: "guest0",
    up: true,
    mtu: 1500,
    addresses: [parseInterfaceAddress("172.30.0.1/24") ?? assert.fail()],
  },
];

function route(destination: string, table: number, link: string | undefined, metric = 0): ForeignRoute {
  return { destination: prefix(destination), table, link, metric };
}

function rule(priority: number, table: number, fields: Partial<ForeignRule> = {}): ForeignRule {
  return { family: 4, priority, table, ...fields };
}

const fromNode = (priority: number) => rule(priority, 100, { from: prefix(`${NODE}/32`) });
const DEFAULT_IN_100 = route("0.0.0.0/0", 100, "eth1");

interface Packet {
  readonly from: string;
  readonly iif?: string;
  readonly sourcePort?: number;
  readonly isMarked?: boolean;
}

function host(foreignRules: ForeignRule[], extra: ForeignRoute[], sketch: InputSketch = {}) {
  const rules = [rule(0, LOCAL_TABLE), ...foreignRules, rule(32766, MAIN_TABLE)].sort(
    (a, b) => a.priority - b.priority,
  );
  const routes = [route("0.0.0.0/0", MAIN_TABLE, "eth0"), route("10.0.1.0/24", MAIN_TABLE, "eth1"), ...extra];
  const own = { ...describeForeignRouting({ routes, rules }, LINKS, () => false), links: LINKS };
  const { state, problems } = plan("a1", { ...sketch, own: { ...own, addresses: [address(NODE)] } });
  const allRules: (Rule & Partial<ForeignRule>)[] = [...rules, ...state.rules].sort(
    (a, b) => a.priority - b.priority,
  );
  const allRoutes = [...routes, ...state.routes.map((each) => ({ ...each, link: each.link ?? each.kind }))];

  /** Returns the table and the link. */
  function send(to: string, { from, iif = "lo", sourcePort, isMarked }: Packet): string | undefined {
    for (const each of allRules) {
      if (each.from && !containsAddress(each.from, address(from))) continue;
      if (each.to && !containsAddress(each.to, address(to))) continue;
      if ((each.inputLink ?? each.inputName ?? iif) !== iif || (each.otherSelector && !isMarked)) continue;
      if (each.sourcePort && each.sourcePort !== sourcePort) continue;
      const [best] = allRoutes
        .filter(({ table, destination }) => table === each.table && containsAddress(destination, address(to)))
        .sort((a, b) => b.destination.length - a.destination.length || a.metric - b.metric);
      if (best && best.destination.length > (each.suppressLength ?? -1)) return `${best.table} ${best.link}`;
    }
    return undefined;
  }
  const reports = problems
    .filter(({ reason }) => reason.startsWith("foreign-"))
    .map(({ message }) => message);
  return { send, rules: state.rules, reports, routed: own.routed?.map(({ text }) => text) };
}

test("source routing no longer takes packets for pods, nodes and Peers, but keeps all others", () => {
  const cases: [ForeignRule, Packet][] = [
    [fromNode(30400), { from: NODE }],
    [fromNode(11069), { from: NODE }],
    [fromNode(1), { from: NODE }],
    [rule(100, 100, { from: prefix("10.244.0.0/16") }), { from: POD, iif: "kube-bridge" }],
    [rule(100, 100, { inputName: "eth1" }), { from: "10.244.1.5", iif: "eth1" }],
    [rule(100, 100), { from: NODE }],
  ];
  for (const [foreign, packet] of cases) {
    const { send, reports } = host([foreign], [DEFAULT_IN_100, route("10.9.0.0/24", MAIN_TABLE, "eth0")], {
      peers: [laptopPeer({ allowedIPs: ["10.8.0.0/15"] })],
    });
    for (const to of ["10.244.2.5", "10.0.2.1", "10.8.0.1", "10.9.1.1"])
      assert.equal(send(to, packet), "254 mesh", to);
    assert.equal(send("10.244.1.5", packet), "254 private");
    for (const to of ["10.0.1.77", "10.0.2.2", "10.9.0.1", "10.200.0.1", "203.0.113.1"])
      assert.equal(send(to, packet), "100 eth1", to);
    assert.deepEqual(reports, []);
  }
});

test("a rule that keeps another network away from the cluster stays in force", () => {
  for (const selector of [{ inputName: "guest0" }, { from: prefix("172.30.0.0/24") }]) {
    const { send, reports } = host([rule(100, 100, selector)], [DEFAULT_IN_100]);
    for (const to of ["10.244.0.5", "10.244.1.5", "10.244.2.5"])
      assert.equal(send(to, { from: "172.30.0.9", iif: "guest0" }), "100 eth1");
    assert.deepEqual(reports, []);
  }
});

test("a rule that diverts nothing gets no bypass and no report", () => {
  const likeWgQuick = [rule(90, MAIN_TABLE, { suppressLength: 0 }), rule(100, 100)];
  for (const { rules, reports } of [
    host(likeWgQuick, [DEFAULT_IN_100]),
    host([fromNode(40000)], [DEFAULT_IN_100]),
    host([fromNode(100)], [route("192.168.0.0/16", 100, "eth1")]),
    host([fromNode(100)], [route("0.0.0.0/0", 100, undefined)]),
    host([rule(100, 100, { to: prefix("192.168.0.0/16") })], [DEFAULT_IN_100]),
    host([rule(100, 100, { otherSelector: "oif" })], [DEFAULT_IN_100]),
  ])
    assert.deepEqual([rules, reports], [[], []]);
});

test("a rule for marked packets keeps them even behind a bypass, and is reported", () => {
  const marked = rule(200, 200, { otherSelector: "fwmark" });
  const { send, reports } = host([fromNode(100), marked], [DEFAULT_IN_100, route("0.0.0.0/0", 200, "eth2")]);
  assert.equal(send("10.244.2.5", { from: POD, isMarked: true }), "200 eth2");
  assert.equal(reports.length, 1);
  assert.match(reports[0] ?? "", /priority 200 .* table 200 and over eth2; .*fwmark/);
});

test("a rule that cannot be bypassed is reported with its table and link", () => {
  const first = host([fromNode(0)], [DEFAULT_IN_100]);
  assert.deepEqual(first.rules, []);
  assert.match(first.reports.join(), /priority 0 .* table 100 and over eth1; .*no priority is free/);
  const many = host(
    Array.from({ length: 300 }, (_, i) => fromNode(100 + i)),
    [DEFAULT_IN_100],
  );
  assert.ok(many.rules.length <= 256);
  assert.match(many.reports.join(), /too many rules/);
});

test("the host keeps its path to a node over another VPN, while pods and Peers use the mesh", () => {
  const tailnet = [route("10.0.2.1/32", 52, "tailscale0"), route("10.244.2.0/24", 52, "tailscale0")];
  const { send, reports } = host([rule(5270, 52)], tailnet);
  assert.equal(send("10.0.2.1", { from: NODE }), "52 tailscale0");
  assert.equal(send("10.0.2.1", { from: POD, iif: "kube-bridge" }), "254 mesh");
  assert.equal(send("10.0.2.1", { from: "10.244.1.5", iif: "eth1" }), "254 mesh");
  assert.equal(send("10.0.2.1", { from: "10.5.0.1", iif: "mesh" }), "254 mesh");
  assert.equal(send("10.244.2.5", { from: NODE }), "254 mesh");
  assert.deepEqual(reports, []);

  const exitNode = host([rule(5270, 52)], [route("0.0.0.0/0", 52, "tailscale0")]);
  assert.equal(exitNode.send("10.0.2.1", { from: NODE }), "52 tailscale0");
  assert.match(exitNode.reports.join(), /table 52 and over tailscale0/);
});

const WITH_STANDBYS = ["a1", "a2", "b1", "b2"].map((name, i) =>
  node({
    name,
    location: name.slice(0, 1),
    endpoint: `203.0.113.${i + 1}:51820`,
    internalIP: `10.0.${i < 2 ? 1 : 2}.${name[1]}/24`,
    podCIDR: `10.244.${i}.0/24`,
    key: key(i + 1),
    version: versionWithLevel("test"),
  }),
);

test("WireGuard's packets and those of failover probes keep their way beside an early rule", () => {
  const { send, rules } = host([rule(100, 100)], [DEFAULT_IN_100], { nodes: WITH_STANDBYS });
  assert.equal(send("10.0.2.2", { from: NODE }), "254 mesh");
  assert.equal(send("10.0.2.2", { from: NODE, sourcePort: 51820 }), "100 eth1");
  const probeAddress =
    rules.find(({ table }) => table === 1109)?.from?.base.text ?? assert.fail("no probe rule");
  assert.equal(send("10.244.2.5", { from: probeAddress }), "1109 mesh");
});

test("a failover changes no rule", () => {
  const planWith = (...leaders: string[]) =>
    host([fromNode(100)], [DEFAULT_IN_100], {
      nodes: WITH_STANDBYS,
      claims: new Map(leaders.map((name) => [name, 1])),
    });
  const [before, local, remote] = [planWith(), planWith("a2"), planWith("b2")];
  assert.equal(local.send("10.244.2.5", { from: NODE }), "254 private");
  for (const after of [local, remote]) assert.deepEqual(after.rules.map(ruleKey), before.rules.map(ruleKey));
});

test("a thousand nodes with scattered addresses need only a few bypasses", () => {
  const remote = Array.from({ length: 1_000 }, (_, i) =>
    node({
      name: `n${i}`,
      location: `l${i % 20}`,
      endpoint: `198.18.${i >> 8}.${i & 255}:51820`,
      internalIP: `${i % 2 ? "172.20" : "10.7"}.${(i * 37) % 251}.${1 + (i % 250)}/16`,
      podCIDR: `10.${128 + (i >> 7)}.${(i * 2) & 255}.0/24`,
      key:
        publicKeyFromBytes(Uint8Array.from({ length: 32 }, (_, at) => (at ? 100 + (i >> 8) : i))) ??
        assert.fail(),
    }),
  );
  const { send, rules } = host([fromNode(100)], [DEFAULT_IN_100], { nodes: [...twoLocations(), ...remote] });
  assert.ok(rules.length <= 8, `${rules.length} rules`);
  assert.equal(send("172.20.37.2", { from: NODE }), "254 mesh");
  assert.equal(send("172.20.37.3", { from: NODE }), "100 eth1");

  // A tailnet also has a route for each machine that is not a node, and their addresses are mixed.
  const machines = Array.from({ length: 1_000 }, (_, i) =>
    route(`172.20.${(i * 37) % 251}.${1 + (i % 250)}/32`, 52, "tailscale0"),
  );
  const tailnet = host([rule(5270, 52)], machines, { nodes: [...twoLocations(), ...remote] });
  assert.equal(tailnet.send("172.20.37.2", { from: POD }), "254 mesh");
  assert.equal(tailnet.send("172.20.74.3", { from: POD }), "52 tailscale0");
  assert.ok(tailnet.rules.length <= 8, `${tailnet.rules.length} rules`);
});

test("a route in the main table is reported if it wins against ours for pods or nodes", () => {
  const reportsOf = (...routes: ForeignRoute[]) => host([], routes).reports;
  assert.deepEqual(reportsOf(route("10.244.2.128/25", MAIN_TABLE, "eth0")), [
    "another program's route to 10.244.2.128/25 over eth0 overrides the mesh's route to Node b1",
  ]);
  const harmless = ["10.244.0.0/16", "10.244.2.0/24", "10.0.2.1/32", "10.244.0.7/32", "10.0.1.2/32"];
  assert.deepEqual(reportsOf(...harmless.map((text) => route(text, MAIN_TABLE, "eth0", 100))), []);

  const nodes = twoLocations({ b1: { podCIDRs: ["10.244.2.0/24", "fd00:2::/64"] } });
  const countFor = (metric: number) =>
    host([], [route("fd00:2::/64", MAIN_TABLE, "eth0", metric)], { nodes }).reports.length;
  assert.deepEqual([countFor(100), countFor(2_000)], [1, 0]);
});

test("the routed networks are those that apply to all packets", () => {
  const { routed } = host(
    [rule(100, 52), fromNode(200), rule(300, 101, { to: prefix("192.168.7.0/24") }), rule(40000, 102)],
    [
      route("128.0.0.0/1", MAIN_TABLE, "tun0"),
      route("169.254.169.254/32", MAIN_TABLE, "eth0"),
      route("10.244.0.0/24", MAIN_TABLE, "kube-bridge"),
      route("192.168.1.0/24", MAIN_TABLE, undefined),
      route("192.168.2.0/24", 52, "tailscale0"),
      route("192.168.3.0/24", 100, "eth1"),
      route("0.0.0.0/0", 101, "eth1"),
      route("192.168.4.0/24", 102, "eth1"),
    ],
  );
  assert.deepEqual(routed, ["10.0.1.0/24", "192.168.2.0/24", "192.168.7.0/24"]);
});
