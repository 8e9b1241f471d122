/** What changes when something changes: no more than what has to. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import type { RawObject } from "../../../src/kube/objects.ts";
import { NOW } from "../../../src/mesh/fixtures.test-kit.ts";
import {
  applyChanges,
  diffHost,
  type HostState,
  isEmptyChange,
  type Plan,
  withoutRemovals,
} from "../../../src/mesh/index.ts";
import type { DeviceChange } from "../../../src/wireguard/index.ts";
import { type FuzzMesh, fuzzMeshes, hostnames, NOTHING, planOf } from "./meshes.ts";
import { keylessNode, rawPeer } from "./objects.ts";
import { runs } from "./runs.ts";

describe("the difference of a host and its plan", () => {
  it("is empty between a plan and itself, and once it is applied, from nothing and from any other plan", () => {
    fc.assert(
      fc.property(fuzzMeshes(), fuzzMeshes(), (before, after) => {
        const first = planOf(before, "n0").state;
        const actual = applyChanges(NOTHING, diffHost(first, NOTHING, { now: NOW }));
        assert.deepEqual(shown(diffHost(first, actual, { now: NOW })), shown(NO_CHANGE));
        const wanted = planOf(after, "n0").state;
        for (const previous of [first.mesh?.device, undefined]) {
          const changed = applyChanges(actual, diffHost(wanted, actual, { now: NOW, previous }));
          const rest = diffHost(wanted, changed, { now: NOW, previous: wanted.mesh?.device });
          assert.ok(isEmptyChange(rest), shown(rest));
        }
      }),
      runs(25),
    );
  });

  it("without removals takes nothing from the host", () => {
    fc.assert(
      fc.property(fuzzMeshes(), fuzzMeshes(), (before, after) => {
        const actual = planOf(before, "n0").state;
        const wanted = planOf(after, "n0").state;
        const changes = withoutRemovals(
          diffHost(wanted, actual, { now: NOW, previous: actual.mesh?.device }),
          actual,
        );
        const left = applyChanges(actual, changes);
        const places = new Set(left.routes.map(placeOf));
        for (const route of actual.routes) assert.ok(places.has(placeOf(route)), placeOf(route));
        assert.ok(actual.rules.every((rule) => left.rules.includes(rule)));
        assert.equal(actual.firewall === undefined || left.firewall === actual.firewall, true);
      }),
      runs(15),
    );
  });
});

describe("a change about one object", () => {
  it("that has no key and so no part: no session, no route of the others and no tunnel address changes", () => {
    fc.assert(
      fc.property(fuzzMeshes({ nodes: 5 }), keylessNode("zz"), (mesh, bad) => {
        comparePlans(mesh, { ...mesh, nodes: [...mesh.nodes, bad] }, (before, after) => {
          assert.deepEqual(after.state.mesh, before.state.mesh);
          assert.deepEqual(unicast(after.state), unicast(before.state));
          assert.deepEqual(othersProblems(after, "zz"), othersProblems(before, "zz"));
        });
      }),
      runs(15),
    );
  });

  it("a Peer whose key cannot be read: the same", () => {
    fc.assert(
      fc.property(fuzzMeshes({ peers: 2 }), rawPeer("zz"), (mesh, peer) => {
        const bad = { ...peer, spec: { ...Object(peer.spec), publicKey: "not a key" } } as RawObject;
        comparePlans(mesh, { ...mesh, peers: [...mesh.peers, bad] }, (before, after) => {
          assert.deepEqual(after.state.mesh, before.state.mesh);
          assert.deepEqual(unicast(after.state), unicast(before.state));
          assert.deepEqual(othersProblems(after, "zz"), othersProblems(before, "zz"));
        });
      }),
      runs(15),
    );
  });

  it("a Peer more, whatever it claims: sessions of nodes and of other Peers stay, and in a mesh of ours what they have too", () => {
    fc.assert(
      fc.property(fuzzMeshes({ peers: 2 }), rawPeer("zz"), (mesh, peer) => {
        comparePlans(mesh, { ...mesh, peers: [...mesh.peers, peer] }, (before, after, hostname) => {
          const own = after.topology.peers.find(({ name }) => name === "zz")?.facts.publicKey;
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

  it("a node more, or one less, in a mesh of ours: no segment that stays gets another tunnel address", () => {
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

  it("a node's endpoint: at most one peer of any other device", () => {
    const endpoints = fc.constantFrom("192.0.2.77:7", "203.0.113.78:8");
    fc.assert(
      fc.property(fuzzMeshes(), fc.nat(), endpoints, (mesh, which, endpoint) => {
        const i = which % mesh.nodes.length;
        const nodes = mesh.nodes.map((object, j) => (i === j ? withEndpoint(object, endpoint) : object));
        comparePlans(mesh, { ...mesh, nodes }, (before, after, hostname) => {
          if (hostname === mesh.nodes[i]?.metadata.name) return;
          const leaders = ({ topology }: Plan) => topology.segments.map(({ leader }) => leader.name).join();
          if (leaders(before) !== leaders(after)) return;
          assert.ok(deviceChange(before, after).peers.length <= 1, hostname);
        });
      }),
      runs(15),
    );
  });
});

const NO_CHANGE = diffHost(NOTHING, NOTHING, { now: NOW });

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

/** What peers of nodes had and have no more, but for allowed-location-ips: those yield to Peers by the contract (kilo.md §5.5). */
function lostByNodes(before: Plan, after: Plan): string[] {
  const locationIPs = before.topology.segments.flatMap(({ allowedLocationIPs }) => allowedLocationIPs);
  const mayGo = new Set(locationIPs.map(({ text }) => text));
  const held = new Set(ofNodes(after));
  return ofNodes(before).filter((entry) => !held.has(entry) && !mayGo.has(entry.split(" ")[1] ?? ""));
}

function ofNodes({ state, topology }: Plan): string[] {
  const nodes = new Set(topology.segments.map(({ leader }) => leader.publicKey));
  const peers = state.mesh?.device.peers.filter(({ publicKey }) => nodes.has(publicKey)) ?? [];
  return peers.flatMap(({ publicKey, allowedIPs }) => allowedIPs.map(({ text }) => `${publicKey} ${text}`));
}

function unicast({ routes }: HostState): HostState["routes"] {
  return routes.filter(({ kind }) => kind === "unicast");
}

/** What is said of other objects than this one, except where the words name it; and of clocks, where the most decide. */
function othersProblems({ problems }: Plan, name: string): Plan["problems"] {
  const others = problems.filter(({ object, message }) => object.name !== name && !message.includes(name));
  return others.filter(({ reason }) => !reason.startsWith("clock-"));
}

function placeOf({ table, destination, metric }: HostState["routes"][number]): string {
  return `${table} ${destination.text} ${metric}`;
}

/** The mesh after each leader has said which tunnel address it has, and nobody else says one. */
function settled(mesh: FuzzMesh): FuzzMesh {
  const silent = { ...mesh, nodes: mesh.nodes.map((node) => withTunnelAddress(node, "")) };
  const { topology } = planOf(silent, "nobody");
  const said = new Map(
    topology.segments.map(({ leader, tunnelAddress }) => [leader.name, `${tunnelAddress.text}/16`]),
  );
  return {
    ...mesh,
    nodes: mesh.nodes.map((node) => withTunnelAddress(node, said.get(node.metadata.name) ?? "")),
  };
}

function assertSameAddresses(before: FuzzMesh, after: FuzzMesh): void {
  const [one, two] = [planOf(before, "nobody"), planOf(after, "nobody")];
  if (one.mode !== "kilomesh" || two.mode !== "kilomesh") return;
  const then = addressesOf(two);
  for (const [name, address] of addressesOf(one)) assert.equal(then.get(name) ?? address, address, name);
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

function shown(value: unknown): string {
  return JSON.stringify(value, (_, part) => (typeof part === "bigint" ? `${part}` : part));
}
