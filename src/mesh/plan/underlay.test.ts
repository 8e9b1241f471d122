import assert from "node:assert/strict";
import { test } from "node:test";
import { containsAddress, type Prefix, parseAddress, parsePrefix } from "../../ip/index.ts";
import { KP, key, laptopPeer, NOW, node, peer, twoLocations } from "../fixtures.test-kit.ts";
import { POLICY_TABLE } from "../names.ts";
import { allowedIPs, plan, problems, routes, set, unreachable } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

const claiming = (...allowedIPs: string[]) => [laptopPeer({ allowedIPs })];

const apiServer = [parseAddress("192.0.2.1")].filter((address) => address !== undefined);

test("a Peer's catch-all that contains a tunnel endpoint gets no route", () => {
  const halves = ["0.0.0.0/1", "128.0.0.0/1", "10.5.0.1/32"];
  const planned = plan("a1", { peers: claiming(...halves) });
  assert.ok(!routes(planned).some((route) => route.startsWith("128.0.0.0/1")), "it contains b1's endpoint");
  assert.ok(!unreachable(planned).includes("128.0.0.0/1"));
  assert.ok(!set(planned, "keep_source").includes("128.0.0.0/1"), "pods would leave without masquerade");
  assert.ok(routes(planned).some((route) => route.startsWith("10.5.0.1/32 mesh")));
  assert.deepEqual(allowedIPs(planned)[KP], ["0.0.0.0/1", "10.5.0.1/32", "128.0.0.0/1"]);
  assert.ok(problems(planned).includes("Peer lap: peer-over-underlay"));
});

test("a Peer that claims the API server's address gets no route and is not blocked", () => {
  for (const host of ["a1", "a2", "b1"]) {
    const planned = plan(host, { peers: claiming("192.0.2.1/32"), own: { apiServer } });
    assert.ok(!routes(planned).some((route) => route.startsWith("192.0.2.1/32")), host);
    assert.ok(!unreachable(planned).includes("192.0.2.1/32"), host);
    assert.deepEqual(problems(planned), ["Peer lap: peer-over-underlay"]);
  }
});

test("a wide Peer gets its route if the endpoint inside it is on a local network", () => {
  const lan = [parsePrefix("203.0.113.0/24")].filter((prefix) => prefix !== undefined);
  const wide = { peers: claiming("203.0.0.0/16") };
  assert.ok(!routes(plan("a1", wide)).some((route) => route.startsWith("203.0.0.0/16")));
  const planned = plan("a1", { ...wide, own: { connected: lan } });
  assert.ok(routes(planned).some((route) => route.startsWith("203.0.0.0/16 mesh")));
});

test("local networks are subtracted from a wide Peer in the masquerade sets", () => {
  const connected = ["10.0.1.0/24", "10.244.0.0/24"]
    .map(parsePrefix)
    .filter((prefix) => prefix !== undefined);
  const planned = plan("a1", { peers: claiming("10.0.0.0/8", "10.0.1.77/32"), own: { connected } });
  const holds = (name: "keep_source" | "masquerade_from", text: string) => {
    const address = parseAddress(text);
    return set(planned, name).some((prefix) => {
      const parsed = parsePrefix(prefix);
      return address !== undefined && parsed !== undefined && containsAddress(parsed, address);
    });
  };
  assert.ok(!holds("masquerade_from", "10.0.1.1"), "this host's WireGuard packets must keep their port");
  assert.ok(!holds("keep_source", "10.0.1.50"), "a host on the LAN has no route back to a pod");
  for (const ofPeer of ["10.9.9.9", "10.0.1.77"]) {
    assert.ok(holds("masquerade_from", ofPeer), ofPeer);
    assert.ok(holds("keep_source", ofPeer), ofPeer);
  }
  assert.ok(holds("masquerade_from", "10.244.0.5"), "own pods");
  for (const near of ["10.0.1.2", "10.244.0.5", "10.244.1.5"]) assert.ok(holds("keep_source", near), near);
});

test("a Peer whose prefix equals a local network or the subnet gets no route", () => {
  const lan = [parsePrefix("10.0.1.0/24")].filter((prefix) => prefix !== undefined);
  const planned = plan("a1", { peers: claiming("10.0.1.0/24", "10.4.0.0/16"), own: { connected: lan } });
  assert.ok(!routes(planned).some((route) => /^10\.(0\.1|4\.0)\.0\//.test(route)));
  assert.ok(unreachable(planned).includes("10.4.0.0/16"));
  const reported = planned.problems.filter(({ reason }) => reason === "peer-over-underlay");
  assert.deepEqual(
    reported.map(({ message }) => message),
    [
      "no route for 10.0.1.0/24: it is a local network of this host",
      "no route for 10.4.0.0/16: it is a local network of this host",
    ],
  );
});

const site = (endpoint: string) => [
  laptopPeer({ allowedIPs: ["192.0.2.0/24"] }),
  peer("x", {
    publicKey: key(4),
    allowedIPs: ["10.6.0.1/32"],
    endpoint: { dnsOrIP: { ip: endpoint }, port: 1 },
  }),
];

test("pods cannot send unencrypted to a Peer's prefix that contains another Peer's endpoint", () => {
  for (const host of ["a1", "a2", "b1"]) {
    const planned = plan(host, { peers: site("192.0.2.9") });
    assert.deepEqual(routesTo("192.0.2.0/24", planned), [], host);
    assert.ok(!unreachable(planned).includes("192.0.2.0/24"), `${host} itself reaches it`);
    assert.ok(set(planned, "remote_internal").includes("192.0.2.0/24"), host);
    assert.ok(!set(planned, "keep_source").includes("192.0.2.0/24"), host);
    assert.deepEqual(problems(planned), ["Peer lap: peer-over-underlay"], host);
  }
});

test("a follower blocks the unrouted part of a prefix with a policy rule, because its uplink also leads to its leader", () => {
  const { state } = plan("a2", { peers: site("192.0.2.9") });
  assert.equal(state.firewall?.remoteInternalLink, "private");
  const rules = state.rules.map(({ from, to, table }) => `${from?.text} ${to?.text} ${table}`);
  assert.deepEqual(rules, [`10.244.1.0/24 192.0.2.0/24 ${POLICY_TABLE}`]);
  const blocked = state.routes.filter(({ table }) => table === POLICY_TABLE);
  assert.deepEqual(
    blocked.map(({ kind, destination }) => `${kind} ${destination.text}`),
    ["unreachable 192.0.2.9/32"],
  );
});

test("a Peer's prefix that contains an address the device sends to is not routed as a whole", () => {
  const peers = [laptopPeer({ allowedIPs: ["198.18.0.0/24"] })];
  assert.equal(routesTo("198.18.0.0/24", plan("a1", { peers })).length, 1);
  const deviceEndpoints = [parsed("198.18.0.9/32").base];
  const planned = plan("a1", { peers, own: { deviceEndpoints } });
  assert.deepEqual(routesTo("198.18.0.0/24", planned), []);
  assert.ok(set(planned, "remote_internal").includes("198.18.0.0/24"), "pod traffic is restricted");
  assert.deepEqual(problems(planned), ["Peer lap: peer-over-underlay"]);
});

test("a Peer's prefix that contains its own endpoint is not routed as a whole and is restricted", () => {
  const endpoint = { dnsOrIP: { ip: "192.0.2.9" }, port: 1 };
  for (const host of ["a1", "a2"]) {
    const planned = plan(host, { peers: [laptopPeer({ allowedIPs: ["192.0.2.0/24"], endpoint })] });
    assert.deepEqual(routesTo("192.0.2.0/24", planned), [], host);
    assert.ok(set(planned, "remote_internal").includes("192.0.2.0/24"), host);
  }
});

test("restricting a split Peer exempts the API server, local networks and nodes", () => {
  const lan = [parsePrefix("192.0.2.128/26")].filter((prefix) => prefix !== undefined);
  const nodes = twoLocations({ a2: { internalIP: "192.0.2.64/32" } });
  const peers = [...site("192.0.2.9"), peer("y", { publicKey: key(9), allowedIPs: ["192.0.2.192/26"] })];
  const planned = plan("a1", { nodes, peers, own: { apiServer, connected: lan } });
  assert.ok(routes(planned).some((route) => route.startsWith("192.0.2.192/26 mesh")));
  const guarded = set(planned, "remote_internal").filter((text) => text.startsWith("192.0.2."));
  const isRestricted = (text: string) =>
    guarded.some((prefix) => containsAddress(parsed(prefix), parsed(`${text}/32`).base));
  for (const open of ["192.0.2.1", "192.0.2.64", "192.0.2.130"]) assert.ok(!isRestricted(open), open);
  for (const blocked of ["192.0.2.2", "192.0.2.9", "192.0.2.65", "192.0.2.127", "192.0.2.200"])
    assert.ok(isRestricted(blocked), blocked);
});

test("pods reach an API server on a remote node only through the mesh, even while the host bypasses it", () => {
  const apiServer = [parsed("10.0.2.1/32").base];
  for (const apiServerBypassesMesh of [false, true]) {
    const planned = plan("a1", { own: { apiServer, apiServerBypassesMesh } });
    assert.equal(
      routes(planned).some((route) => route.startsWith("10.0.2.1/32")),
      !apiServerBypassesMesh,
    );
    assert.equal(set(planned, "keep_source").includes("10.0.2.1/32"), !apiServerBypassesMesh);
    assert.ok(set(planned, "remote_internal").includes("10.0.2.1/32"));
  }
});

const withLocationIPs = (kilo: boolean, prefixes: string) =>
  [
    ...twoLocations({ b1: { kilo, annotations: { "allowed-location-ips": prefixes } } }),
    node({
      name: "c1",
      location: "C",
      endpoint: "198.51.100.50:51820",
      internalIP: "10.0.3.1/24",
      podCIDR: "10.244.3.0/24",
      key: key(4),
      kilo,
    }),
  ] as const;

test("an allowed-location-ip that contains another tunnel's endpoint is not routed as a whole", () => {
  for (const host of ["a1", "a2"]) {
    const planned = plan(host, { nodes: withLocationIPs(false, "198.51.100.0/25") });
    assert.deepEqual(routesTo("198.51.100.0/25", planned), [], host);
    const reported = planned.problems.filter(({ reason }) => reason === "location-ip-over-underlay");
    assert.deepEqual(
      reported.map(({ object, message }) => `${object.kind} ${object.name}: ${message}`),
      ["Node b1: 198.51.100.0/25 is routed except for the endpoint of Node c1 (198.51.100.50)"],
      host,
    );
    assert.ok(set(planned, "remote_internal").length > 1, host);
    assert.deepEqual(set(planned, "keep_source").includes("198.51.100.0/25"), false, host);
  }
});

test("an allowed-location-ip that contains the API server is not routed as a whole, even in a mixed mesh", () => {
  for (const kilo of [false, true]) {
    const nodes = withLocationIPs(kilo, "192.0.2.0/25,198.51.100.0/25");
    const planned = plan("a1", { nodes, own: { apiServer } });
    assert.equal(planned.mode, kilo ? "kilo" : "kilomesh");
    assert.deepEqual(routesTo("192.0.2.0/25", planned), []);
    assert.equal(routesTo("198.51.100.0/25", planned).length, kilo ? 1 : 0, "Kilo's agents route it");
    const reported = planned.problems.filter(({ reason }) => reason === "location-ip-over-underlay");
    assert.equal(reported.length, kilo ? 1 : 2);
  }
});

test("a subnet that overlaps a local network is blocked for pods but not for the host", () => {
  const nodes = twoLocations({ a1: { internalIP: "10.4.1.1/20" }, a2: { internalIP: "10.4.1.2/20" } });
  for (const connected of [["10.4.0.0/20"], ["10.4.1.2/32"], ["10.0.0.0/8"]]) {
    const planned = plan("a2", { nodes, own: { connected: connected.map(parsed) } });
    assert.ok(!unreachable(planned).some((text) => text === "10.4.0.0/16"), `${connected}`);
    assert.ok(
      set(planned, "remote_internal").some((text) => text === "10.4.128.0/17"),
      `${connected}`,
    );
    assert.ok(
      planned.state.rules.some(({ from, to }) => from && to?.text === "10.4.0.0/16"),
      `${connected}`,
    );
    assert.ok(problems(planned).includes("Option subnet: subnet-overlaps"));
  }
});

test("a subnet or pod CIDR that contains the API server gets no unreachable route", () => {
  const inside = (text: string) => [parsed(`${text}/32`).base];
  for (const [address, prefix] of [
    ["10.4.200.1", "10.4.0.0/16"],
    ["10.244.2.9", "10.244.2.0/24"],
  ] as const) {
    const planned = plan("a2", { own: { apiServer: inside(address) } });
    assert.ok(!unreachable(planned).includes(prefix), prefix);
  }
});

test("an internal IP annotation inside the subnet does not unblock the subnet", () => {
  const nodes = twoLocations({ b1: { internalIP: "10.4.9.9/16" } });
  assert.ok(unreachable(plan("a2", { nodes })).includes("10.4.0.0/16"));
  assert.deepEqual(plan("a2", { nodes }).state.rules, []);
});

function routesTo(text: string, planned: Plan): string[] {
  return routes(planned).filter((route) => route.startsWith(`${text} `));
}

function parsed(text: string): Prefix {
  return parsePrefix(text) ?? assert.fail(text);
}

test("an internal IP that is another leader's endpoint gets no route, in either name order", () => {
  for (const name of ["a0", "z9"]) {
    const conflicting = node({
      name,
      location: "c",
      key: key(9),
      podCIDR: "10.244.9.0/24",
      lastSeen: NOW,
      endpoint: "192.0.2.99:51820",
      internalIP: "203.0.113.1/32",
    });
    const nodes = [...twoLocations({ b1: { endpoint: "203.0.113.1:51820" } }), conflicting];
    const planned = plan("a1", { nodes });
    assert.ok(!routes(planned).some((route) => route.startsWith("203.0.113.1/32")), name);
    assert.ok(
      routes(planned).some((route) => route.startsWith("10.244.9.0/24 via")),
      "its pods are still routed",
    );
    assert.ok(problems(planned).includes(`Node ${name}: duplicate-prefix`));
  }
});
