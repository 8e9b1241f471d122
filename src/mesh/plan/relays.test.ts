import assert from "node:assert/strict";
import test from "node:test";
import { containsAddress } from "../../ip/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import {
  endpoint,
  type InputSketch,
  key,
  NOW,
  type NodeSketch,
  node,
  peer,
  prefix,
} from "../fixtures.test-kit.ts";
import type { EndpointProgress } from "../options.ts";
import { newLeaders, switchLeaders } from "../paths/leaders.ts";
import { relayPaths } from "../topology/relays.ts";
import { remoteEnds } from "../topology/topology.ts";
import { allowedIPs, endpointOf, plan, problems } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

type Sketch = Partial<NodeSketch> & { readonly use?: string };

/** The first letter of the name is the node's location. Nodes in `h` and `o` are behind NAT. */
function nodeOf(name: string, { use, ...sketch }: Sketch = {}) {
  const [site, number] = [name.charCodeAt(0) - 96, Number(name[1])];
  const internal = `10.${100 + site}.0.${number}`;
  const { metadata, spec } = node({
    name,
    location: name.charAt(0),
    key: keyOf(name),
    internalIP: `${internal}/24`,
    endpoint: `${/^[ho]/.test(name) ? internal : `203.0.${site}.${number}`}:51820`,
    podCIDR: `10.244.${site * 10 + number}.0/24`,
    version: "test+level3+relay",
    ...sketch,
  });
  const annotations = { ...metadata.annotations, ...(use && { "kilomesh.io/relay": use }) };
  return { metadata: { ...metadata, annotations }, spec };
}

const keyOf = (name: string) => key((name.charCodeAt(0) - 96) * 10 + Number(name[1]));

function mesh(names: string, sketches: Record<string, Sketch> = {}) {
  return names.split(" ").map((name) => nodeOf(name, sketches[name]));
}

function pathsTo({ topology }: Plan, name: string) {
  const end = remoteEnds(topology).find(({ node }) => node.name === name) ?? assert.fail(name);
  return relayPaths(topology.relays, end.node, topology);
}

const relaysFor = (from: string, to: string, sketch: InputSketch) =>
  pathsTo(plan(from, sketch), to).map(({ via }) => via);

/** The input of a host whose tunnel to the node uses its best relay. */
function relayed(from: string, to: string, nodes: InputSketch["nodes"] & {}) {
  const relay = pathsTo(plan(from, { nodes }), to)[0]?.endpoint;
  const progress = {
    announced: undefined,
    answered: undefined,
    isRecent: true,
    isSearching: false,
    skipped: new Set<string>(),
  };
  return { endpointProgress: new Map<PublicKey, EndpointProgress>([[keyOf(to), { ...progress, relay }]]) };
}

test("the two ends and their relay agree on the addresses, in both families", () => {
  for (const subnet of ["10.4.0.0/16", "10.4.0.0/24", "fd04::/64"]) {
    const sketch = { nodes: mesh("c1 h1 o1"), options: { subnet: prefix(subnet) } };
    const [home, office, cloud] = [plan("h1", sketch), plan("o1", sketch), plan("c1", sketch)];
    const { address } = pathsTo(home, "o1")[0]?.endpoint ?? assert.fail(subnet);
    const holder = ({ state }: Plan) =>
      state.mesh?.device.peers
        .filter((each) => each.allowedIPs.some((range) => containsAddress(range, address)))
        .map(({ publicKey }) => publicKey);
    assert.deepEqual([holder(home), holder(cloud)], [[keyOf("c1")], [keyOf("o1")]]);
    assert.ok(office.state.mesh?.addresses.some((each) => each.address.text === address.text));
    const route = office.state.routes.find(({ source }) => source?.text === address.text);
    assert.ok(
      route &&
        containsAddress(route.destination, pathsTo(office, "h1")[0]?.endpoint.address ?? assert.fail()),
    );
  }
});

test("public nodes rank first, and the annotation overrides that", () => {
  assert.deepEqual(relaysFor("h1", "o1", { nodes: mesh("c1 c2 h1 o1") }), ["c1", "c2"]);
  assert.deepEqual(relaysFor("h1", "o1", { nodes: mesh("c1 c2 h1 o1", { c2: { use: "prefer" } }) }), [
    "c2",
    "c1",
  ]);
  for (const use of ["never", "false"])
    assert.deepEqual(relaysFor("h1", "o1", { nodes: mesh("c1 c2 h1 o1", { c1: { use } }) }), ["c2"]);
  assert.deepEqual(problems(plan("h1", { nodes: mesh("c1 h1 o1", { c1: { use: "maybe" } }) })), [
    "Node c1: annotation-invalid",
  ]);
});

test("any two locations have a relay in a third, however many gateways they have", () => {
  assert.deepEqual(relaysFor("a1", "b1", { nodes: mesh("a1 a2 a3 b1 b2 b3 h1") }), ["h1"]);
});

test("there are none beside an agent without support, or with only two locations", () => {
  for (const nodes of [
    mesh("c1 h1 o1", { c1: { version: "test+level3" } }),
    mesh("c1 h1 o1", { c1: { kilo: true } }),
    mesh("c1 c2 h1"),
  ])
    assert.equal(plan("h1", { nodes }).topology.relays, undefined);
});

test("a block in which a Peer has an address is left to it", () => {
  const peers = [peer("laptop", { publicKey: key(250), allowedIPs: ["10.4.64.0/19", "10.4.100.1/32"] })];
  const { topology } = plan("h1", { nodes: mesh("a1 b1 c1 h1 o1"), peers });
  assert.deepEqual(
    topology.relays?.usable.map(({ block }) => block.text),
    ["10.4.112.0/20"],
  );
});

test("a host leaves out a block that would capture its network or the API server", () => {
  const blocks = (own: InputSketch["own"] & {}) =>
    plan("a2", { nodes: mesh("a1 a2 b1 c1 d1"), own }).state.routes.flatMap(({ destination, link }) =>
      destination.length === 20 && link === "mesh" ? destination.text : [],
    );
  const all = blocks({});
  assert.equal(all.length, 3);
  const { base, text } = prefix(all[0] ?? "");
  assert.deepEqual(
    blocks({ apiServer: [base] }),
    all.filter((each) => each !== text),
  );
  assert.deepEqual(blocks({ routed: [prefix("10.4.0.0/17")] }), []);
});

test("the last relay goes to a new location, and blocks do not follow the ranking", () => {
  assert.deepEqual(relaysFor("a1", "b1", { nodes: mesh("a1 a2 b1 c1 d1") }), ["c1", "d1"]);
  for (let seed = 200; seed < 240; seed++) {
    const blocks = (d1: Sketch) =>
      pathsTo(plan("h1", { nodes: mesh("c1 d1 h1 o1", { c1: { key: key(seed) }, d1 }) }), "o1");
    assert.deepEqual(blocks({ use: "prefer" }).toReversed(), blocks({}));
  }
});

test("a relay address that was taken for a direct endpoint is no candidate, and stays in the mesh", () => {
  const nodes = mesh("c1 h1 o1");
  const { endpointProgress } = relayed("h1", "o1", nodes);
  const progress = endpointProgress.get(keyOf("o1")) ?? assert.fail();
  endpointProgress.set(keyOf("o1"), { ...progress, answered: progress.relay });
  const { topology, state } = plan("h1", { nodes, own: { endpointProgress } });
  const direct = [
    ...remoteEnds(topology).flatMap(({ candidates }) => candidates.map((each) => each.endpoint.address.text)),
    ...state.routes.flatMap(({ kind, destination }) => (kind === "underlay" ? destination.base.text : [])),
  ];
  assert.deepEqual([...new Set(direct)].sort(), ["10.115.0.1", "203.0.3.1", "10.103.0.1"].sort());
});

test("a relayed home with the same LAN is reported, and does not take the API server's address", () => {
  const nodes = mesh("c1 h1 o1", { o1: { internalIP: "10.108.0.9/24", endpoint: "10.108.0.9:51820" } });
  const own = relayed("h1", "o1", nodes);
  assert.deepEqual(problems(plan("h1", { nodes, own })), ["Node h1: local-network-overlap"]);
  const { state } = plan("h1", { nodes, own: { ...own, apiServer: [prefix("10.108.0.9/32").base] } });
  assert.deepEqual(
    state.routes.filter(({ destination, link }) => link === "mesh" && destination.text === "10.108.0.9/32"),
    [],
  );
});

test("a relayed tunnel that is too small for IPv6 is reported", () => {
  const nodes = mesh("a1 b1 c1");
  const options = { subnet: prefix("fd04::/64") };
  const relay = pathsTo(plan("a1", { nodes, options }), "b1")[0]?.endpoint;
  const { endpointProgress } = relayed("a1", "b1", nodes);
  endpointProgress.set(keyOf("b1"), { ...(endpointProgress.get(keyOf("b1")) ?? assert.fail()), relay });
  const reports = (mtu: number) => problems(plan("a1", { nodes, options, own: { endpointProgress, mtu } }));
  assert.deepEqual([reports(1420), reports(1320)], [[], ["Host a1: underlay-mtu-too-small"]]);
});

test("a relayed tunnel gets the relay address and a smaller MTU, and carries no other", () => {
  const nodes = mesh("a1 b1 c1");
  const planned = plan("a1", { nodes, own: relayed("a1", "b1", nodes) });
  assert.match(endpointOf(planned, keyOf("b1")) ?? "", /^10\.4\.\d+\.\d+:51820$/);
  const mtuTo = (text: string) =>
    planned.state.routes.find(({ destination }) => destination.text === text)?.mtu;
  assert.deepEqual([mtuTo("10.244.21.0/24"), mtuTo("10.244.31.0/24")], [1360, undefined]);
  assert.deepEqual(pathsTo(planned, "c1"), []);
  assert.deepEqual(allowedIPs(planned)[keyOf("b1")], ["10.4.0.2/32", "10.102.0.1/32", "10.244.21.0/24"]);
});

test("a relay and an end keep their part while they are stale", () => {
  const own = relayed("h1", "o1", mesh("c1 h1 o1"));
  const stale = (number: number) => ({
    lastSeen: NOW - 3_600,
    annotations: { "wireguard-ip": `10.4.0.${number}/16` },
  });
  const nodes = mesh("c1 h1 o1", {
    c1: stale(1),
    o1: stale(3),
    h1: { annotations: { "wireguard-ip": "10.4.0.2/16" } },
  });
  const [before, after] = [plan("h1", { nodes: mesh("c1 h1 o1"), own }), plan("h1", { nodes, own })];
  assert.deepEqual(allowedIPs(after), allowedIPs(before));
  assert.deepEqual(
    endpoint(endpointOf(after, keyOf("o1")) ?? ""),
    own.endpointProgress.get(keyOf("o1"))?.relay,
  );
});

test("a failover leaves relay addresses with their nodes, as a full plan does", () => {
  const nodes = mesh("c1 c2 h1 h2 o1");
  for (const claimant of ["c2", "h2"]) {
    const claims = new Map([[claimant, 1]]);
    const before = plan("o1", { nodes });
    const switched = switchLeaders(before, newLeaders(before.topology, claims)) ?? assert.fail();
    assert.deepEqual(allowedIPs(switched.plan), allowedIPs(plan("o1", { nodes, claims })));
  }
});
