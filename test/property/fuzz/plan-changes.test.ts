/** Checks that diffs converge, and that changing one object has only a local effect on the plan. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import {
  containsAddress,
  containsPrefix,
  hostPrefix,
  type Prefix,
  parsePrefix,
} from "../../../src/ip/index.ts";
import type { RawObject } from "../../../src/kube/objects.ts";
import { applyChanges } from "../../../src/mesh/changes/apply.test-kit.ts";
import { isOlder } from "../../../src/mesh/facts/seniority.ts";
import { NOW } from "../../../src/mesh/fixtures.test-kit.ts";
import {
  diffHost,
  type HostState,
  isEmptyChange,
  type Plan,
  withoutRemovals,
} from "../../../src/mesh/index.ts";
import type { DeviceChange } from "../../../src/wireguard/index.ts";
import { EMPTY_HOST, type FuzzMesh, fuzzMeshes, hostnames, planOf } from "./generators/meshes.ts";
import { keylessNode, rawPeer } from "./generators/objects.ts";
import { runs } from "./runs.ts";

describe("the diff between a host and its plan", () => {
  it("is empty once applied, starting from an empty host or from any other plan", () => {
    fc.assert(
      fc.property(fuzzMeshes(), fuzzMeshes(), (before, after) => {
        const first = planOf(before, "n0").state;
        const actual = applyChanges(EMPTY_HOST, diffHost(first, EMPTY_HOST, { now: NOW }));
        assert.deepEqual(toJson(diffHost(first, actual, { now: NOW })), toJson(NO_CHANGE));
        const desired = planOf(after, "n0").state;
        for (const previous of [first.mesh?.device, undefined]) {
          const changed = applyChanges(actual, diffHost(desired, actual, { now: NOW, previous }));
          const rest = diffHost(desired, changed, { now: NOW, previous: desired.mesh?.device });
          assert.ok(isEmptyChange(rest), toJson(rest));
        }
      }),
      runs(25),
    );
  });

  it("removes nothing from the host after withoutRemovals", () => {
    fc.assert(
      fc.property(fuzzMeshes(), fuzzMeshes(), (before, after) => {
        const actual = planOf(before, "n0").state;
        const desired = planOf(after, "n0").state;
        const changes = withoutRemovals(
          diffHost(desired, actual, { now: NOW, previous: actual.mesh?.device }),
          actual,
        );
        const left = applyChanges(actual, changes);
        const keys = new Set(left.routes.map(keyOf));
        for (const route of actual.routes) assert.ok(keys.has(keyOf(route)), keyOf(route));
        assert.ok(actual.rules.every((rule) => left.rules.includes(rule)));
        assert.equal(actual.firewall === undefined || left.firewall === actual.firewall, true);
      }),
      runs(15),
    );
  });
});

describe("changing one object", () => {
  it("adding a node without a key changes no peer, unicast route or tunnel address", () => {
    fc.assert(
      fc.property(fuzzMeshes({ nodes: 5 }), keylessNode("zz"), (mesh, bad) => {
        comparePlans(mesh, { ...mesh, nodes: [...mesh.nodes, bad] }, (before, after) => {
          assert.deepEqual(after.state.mesh, before.state.mesh);
          const pods = [Object(bad.spec).podCIDR, Object(bad.spec).podCIDRs].flat();
          const networks = before.topology.peers.flatMap(({ facts }) => facts.allowedIPs);
          // A part of a Peer's network is removed where it would override the pod CIDR's unreachable route.
          const ranges = pods.flatMap((text) => parsePrefix(String(text)) ?? []);
          const remaining = new Set(after.state.routes.filter(({ kind }) => kind === "unicast").map(keyOf));
          const expected = unicast(before, mesh).filter(
            (route) =>
              remaining.has(keyOf(route)) ||
              !ranges.some((range) => isPartWithin(before, route.destination, range)),
          );
          // In add-on mode, a Peer's network is routed in halves once it is also a pod CIDR.
          if (!networks.some(({ text }) => pods.includes(text)))
            assert.deepEqual(unicast(after, mesh), expected);
          // Every Node votes on the spelling of a location, even without a key.
          const problemsOf = (plan: Plan) =>
            othersProblems(plan, "zz").filter(
              ({ message }) => !message.includes("counts as a separate location"),
            );
          assert.deepEqual(problemsOf(after), problemsOf(before));
        });
      }),
      runs(15),
    );
  });

  it("adding a Peer with an invalid key changes no peer, unicast route or tunnel address", () => {
    fc.assert(
      fc.property(fuzzMeshes({ peers: 2 }), rawPeer("zz"), (mesh, peer) => {
        const bad = { ...peer, spec: { ...Object(peer.spec), publicKey: "not a key" } } as RawObject;
        comparePlans(mesh, { ...mesh, peers: [...mesh.peers, bad] }, (before, after) => {
          assert.deepEqual(after.state.mesh, before.state.mesh);
          assert.deepEqual(unicast(after, mesh), unicast(before, mesh));
          assert.deepEqual(othersProblems(after, "zz"), othersProblems(before, "zz"));
        });
      }),
      runs(15),
    );
  });

  it("adding any Peer keeps other sessions and, in Kilomesh mode, the allowed IPs of nodes", () => {
    fc.assert(
      fc.property(fuzzMeshes({ peers: 2 }), rawPeer("zz"), (mesh, peer) => {
        comparePlans(mesh, { ...mesh, peers: [...mesh.peers, peer] }, (before, after, hostname) => {
          const own = after.topology.peers.find(({ name }) => name === "zz")?.facts.publicKey;
          // A node yields its key to an older Peer until it has a tunnel address.
          const rivals = before.topology.segments.filter(({ leader }) => leader.publicKey === own);
          if (rivals.length > 0 && rivals.every(({ leader }) => !leader.holdsTunnelAddress)) return;
          const change = deviceChange(before, after);
          const sessions = change.peers.filter(
            (other) => other.publicKey !== own && (other.kind !== "update" || other.endpoint !== undefined),
          );
          assert.deepEqual(sessions, [], hostname);
          if (after.mode === "kilomesh") assert.deepEqual(lostByNodes(before, after), [], hostname);
        });
      }),
      runs(15),
    );
  });

  it("adding or removing a node in Kilomesh mode keeps the other segments' tunnel addresses", () => {
    fc.assert(
      fc.property(fuzzMeshes({ nodes: 8 }), fc.nat(), (mesh, which) => {
        const other = mesh.nodes[which % mesh.nodes.length];
        if (other === undefined) return;
        const rest = { ...mesh, nodes: mesh.nodes.filter((node) => node !== other) };
        const [all, without] = [settled(mesh), settled(rest)];
        assertSameAddresses(all, {
          ...all,
          nodes: all.nodes.filter(({ metadata }) => metadata.name !== other.metadata.name),
        });
        assertSameAddresses(without, { ...without, nodes: [...without.nodes, withTunnelAddress(other, "")] });
      }),
      runs(15),
    );
  });

  it("changing a node's endpoint updates at most one peer on each other device", () => {
    const endpoints = fc.constantFrom("192.0.2.77:7", "203.0.113.78:8");
    fc.assert(
      fc.property(fuzzMeshes(), fc.nat(), endpoints, (mesh, which, endpoint) => {
        const i = which % mesh.nodes.length;
        const nodes = mesh.nodes.map((object, j) => (i === j ? withEndpoint(object, endpoint) : object));
        comparePlans(mesh, { ...mesh, nodes }, (before, after, hostname) => {
          const edited = mesh.nodes[i]?.metadata.name;
          // A public endpoint can make the node the leader of its location.
          if (hostname === edited || leadersOf(before) !== leadersOf(after)) return;
          // A node that had no usable endpoint joins the mesh, and its pod CIDR may displace a newer node's.
          if (!isMember(before, edited) && isMember(after, edited)) return;
          assert.ok(deviceChange(before, after).peers.length <= 1, hostname);
        });
      }),
      runs(15),
    );
  });
});

const NO_CHANGE = diffHost(EMPTY_HOST, EMPTY_HOST, { now: NOW });

/** Whether `prefix` lies in `range`, and the most specific listed prefix around it is a Peer's network wider than `range`. */
function isPartWithin({ topology: { peers, segments } }: Plan, prefix: Prefix, range: Prefix): boolean {
  const networks = peers.flatMap(({ facts }) => facts.allowedIPs);
  const ofSegments = segments.flatMap(({ members, tunnelAddress }) => [
    hostPrefix(tunnelAddress),
    ...members.flatMap(({ podCIDRs, hosts, allowedLocationIPs }) => [
      ...podCIDRs,
      ...hosts,
      ...allowedLocationIPs,
    ]),
  ]);
  const [closest] = [...networks, ...ofSegments]
    .filter((listed) => containsPrefix(listed, prefix))
    .sort((a, b) => b.length - a.length);
  return (
    containsPrefix(range, prefix) &&
    closest !== undefined &&
    networks.includes(closest) &&
    closest.length < range.length
  );
}

function comparePlans(
  before: FuzzMesh,
  after: FuzzMesh,
  compare: (before: Plan, after: Plan, hostname: string) => void,
): void {
  for (const hostname of hostnames(before))
    compare(planOf(before, hostname), planOf(after, hostname), hostname);
}

function deviceChange(before: Plan, after: Plan): DeviceChange {
  const changes = diffHost(after.state, before.state, { now: NOW, previous: before.state.mesh?.device });
  return changes.device ?? { peers: [] };
}

/** Returns the allowed IPs that nodes lost, except allowed-location-ips, which yield to Peers as in Kilo. */
function lostByNodes(before: Plan, after: Plan): string[] {
  const locationIPs = before.topology.segments
    .flatMap(({ members }) => members)
    .flatMap(({ allowedLocationIPs }) => allowedLocationIPs);
  // A segment that announces no tunnel address yet avoids those of Peers, which can move later segments too.
  const provisional = before.topology.segments
    .filter(({ members, tunnelAddress }) =>
      members.every((node) => node.tunnelAddress?.text !== tunnelAddress.text),
    )
    .map(({ tunnelAddress }) => hostPrefix(tunnelAddress));
  // A Peer keeps its address against a newer node.
  const added = after.topology.peers.find(({ name }) => name === "zz")?.facts;
  const newer = before.topology.segments
    .flatMap(({ members }) => members)
    .flatMap((node) => (added !== undefined && isOlder(added, node) ? node.hosts : []))
    .filter((host) => added?.allowedIPs.some((prefix) => containsPrefix(prefix, host)));
  // Only an older node keeps its whole pod CIDR. The longest match shows as a loss where that is listed in parts.
  const parts = before.topology.segments
    .flatMap(({ members }) => members)
    .flatMap((node) => (added === undefined || isOlder(node, added) ? [] : node.podCIDRs))
    .flatMap((pods) =>
      (added?.allowedIPs ?? []).filter(
        (prefix) => prefix.length > pods.length && containsPrefix(pods, prefix),
      ),
    );
  const mayGo = new Set([...locationIPs, ...provisional, ...newer, ...parts].map(({ text }) => text));
  const remaining = new Set(ofNodes(after));
  return ofNodes(before).filter((entry) => !remaining.has(entry) && !mayGo.has(entry.split(" ")[1] ?? ""));
}

function ofNodes({ state, topology }: Plan): string[] {
  const nodes = new Set(topology.segments.map(({ leader }) => leader.publicKey));
  const peers = state.mesh?.device.peers.filter(({ publicKey }) => nodes.has(publicKey)) ?? [];
  return peers.flatMap(({ publicKey, allowedIPs }) => allowedIPs.map(({ text }) => `${publicKey} ${text}`));
}

/** Omits the parts of a network that is split around the API server or an endpoint, because a blocked range replaces some of them. */
function unicast({ state: { routes }, topology }: Plan, { facts }: FuzzMesh): HostState["routes"] {
  const networks = topology.peers.flatMap((peer) => peer.facts.allowedIPs);
  const { apiServer = [], learned = [] } = facts.own ?? {};
  const needed = [...apiServer, ...learned.map(({ endpoint }) => endpoint.address)];
  const split = networks.filter((network) => needed.some((address) => containsAddress(network, address)));
  return routes.filter(
    ({ kind, destination }) =>
      kind === "unicast" && !split.some((network) => containsPrefix(network, destination)),
  );
}

/** Returns the problems that do not involve this object. Skips clocks, which depend on a majority of all nodes. */
function othersProblems({ problems }: Plan, name: string): Plan["problems"] {
  const others = problems.filter(({ object, message }) => object.name !== name && !message.includes(name));
  return others.filter(({ reason }) => !reason.startsWith("clock-"));
}

function keyOf({ table, destination, metric }: HostState["routes"][number]): string {
  return `${table} ${destination.text} ${metric}`;
}

/** Returns the mesh after each leader, and no other node, has published its tunnel address. */
function settled(mesh: FuzzMesh): FuzzMesh {
  const unassigned = { ...mesh, nodes: mesh.nodes.map((node) => withTunnelAddress(node, "")) };
  const { topology } = planOf(unassigned, "unknown-host");
  const published = new Map(
    topology.segments.map(({ leader, tunnelAddress }) => [leader.name, `${tunnelAddress.text}/16`]),
  );
  return {
    ...mesh,
    nodes: mesh.nodes.map((node) => withTunnelAddress(node, published.get(node.metadata.name) ?? "")),
  };
}

function assertSameAddresses(before: FuzzMesh, after: FuzzMesh): void {
  const [one, two] = [planOf(before, "unknown-host"), planOf(after, "unknown-host")];
  if (one.mode !== "kilomesh" || two.mode !== "kilomesh") return;
  const then = addressesOf(two);
  for (const { name, leader, tunnelAddress } of one.topology.segments) {
    // Only the leader announces the address, so a deleted leader's own segment may get another one.
    if (after.nodes.every(({ metadata }) => metadata.name !== leader.name)) continue;
    assert.equal(then.get(name) ?? tunnelAddress.text, tunnelAddress.text, name);
  }
}

function leadersOf({ topology }: Plan): string {
  return toJson(topology.segments.map(({ leader }) => leader.name));
}

function isMember({ topology }: Plan, name: string | undefined): boolean {
  return topology.segments.some(({ members }) => members.some((node) => node.name === name));
}

function addressesOf({ topology }: Plan): ReadonlyMap<string, string> {
  return new Map(topology.segments.map(({ name, tunnelAddress }) => [name, tunnelAddress.text]));
}

function withTunnelAddress(node: RawObject, text: string): RawObject {
  const annotations = { ...node.metadata.annotations, "kilo.squat.ai/wireguard-ip": text };
  return { ...node, metadata: { ...node.metadata, annotations } };
}

function withEndpoint(node: RawObject, endpoint: string): RawObject {
  const annotations = { ...node.metadata.annotations, "kilo.squat.ai/force-endpoint": endpoint };
  return { ...node, metadata: { ...node.metadata, annotations } };
}

function toJson(value: unknown): string {
  return JSON.stringify(value, (_, part) => (typeof part === "bigint" ? `${part}` : part));
}
