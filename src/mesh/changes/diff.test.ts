import assert from "node:assert/strict";
import { test } from "node:test";
import {
  K3,
  key,
  laptopPeer,
  learned,
  NOW,
  node,
  planInput,
  prefix,
  twoLocations,
  twoLocationsWithNat,
} from "../fixtures.test-kit.ts";
import type { HostState } from "../host-state.ts";
import { planHost } from "../plan/plan.ts";
import { applyChanges } from "./apply.test-kit.ts";
import { diffHost, isEmptyChange, withoutRemovals } from "./diff.ts";

const EMPTY_HOST: HostState = { routes: [], rules: [] };
const CONTEXT = { now: NOW };

function stateOf(...[hostname, sketch]: Parameters<typeof planInput>): HostState {
  return planHost(planInput(hostname, sketch)).state;
}

test("an empty host gets the whole state, after which the diff is empty", () => {
  const desired = stateOf("a1", { peers: [laptopPeer()], options: { encapsulate: "always" } });
  const changes = diffHost(desired, EMPTY_HOST, CONTEXT);
  assert.equal(changes.mesh?.create, true);
  assert.equal(changes.tunnel?.create, true);
  assert.equal(changes.device?.peers.length, 2);
  assert.equal(changes.setRoutes.length, desired.routes.length);
  assert.equal(changes.firewall?.kind, "replace");
  assert.deepEqual(changes.cni, desired.cni);
  const actual = applyChanges(EMPTY_HOST, changes);
  assert.equal(isEmptyChange(diffHost(desired, actual, CONTEXT)), true);
});

test("turning encapsulation off sets the IPIP link down", () => {
  const before = stateOf("a1", { options: { encapsulate: "always" } });
  const desired = stateOf("a1");
  const changes = diffHost(desired, before, CONTEXT);
  assert.deepEqual(changes.tunnel, {
    create: false,
    up: false,
    addAddresses: [],
    removeAddresses: before.tunnel?.addresses,
  });
  const after = applyChanges(before, changes);
  assert.equal(isEmptyChange(diffHost(desired, after, CONTEXT)), true);
  assert.equal(
    isEmptyChange(diffHost(before, applyChanges(after, diffHost(before, after, CONTEXT)), CONTEXT)),
    true,
  );
  const excluded = { ...EMPTY_HOST, tunnel: undefined };
  assert.equal(diffHost(excluded, before, CONTEXT).tunnel, undefined);
});

test("a new internal IP changes only the local address of the IPIP link", () => {
  const before = stateOf("a1", { options: { encapsulate: "always" } });
  const moved = twoLocations({ a1: { internalIP: "10.0.1.77/24" } });
  const desired = stateOf("a1", { nodes: moved, options: { encapsulate: "always" } });
  const { tunnel } = diffHost(desired, before, CONTEXT);
  const { local, ...others } = tunnel ?? {};
  assert.equal(local?.text, "10.0.1.77");
  assert.deepEqual(others, { create: false, addAddresses: [], removeAddresses: [] });
});

test("a new node adds only one peer, its routes and set elements", () => {
  const before = stateOf("a1");
  const c1 = node({
    name: "c1",
    location: "C",
    endpoint: "192.0.2.1:51820",
    internalIP: "10.0.3.1/24",
    podCIDR: "10.244.3.0/24",
    key: key(7),
  });
  const changes = diffHost(stateOf("a1", { nodes: [...twoLocations(), c1] }), before, CONTEXT);
  assert.equal(changes.mesh, undefined);
  assert.deepEqual(
    changes.device?.peers.map(({ kind, publicKey }) => [kind, publicKey]),
    [["add", key(7)]],
  );
  assert.deepEqual(
    changes.setRoutes.map(({ destination }) => destination.text),
    ["10.244.3.0/24", "10.0.3.1/32", "10.244.3.0/24"],
  );
  assert.deepEqual(changes.removeRoutes, []);
  assert.equal(changes.firewall?.kind, "elements");
  assert.equal(changes.cni, undefined);
});

test("a learned endpoint causes no change", () => {
  const own = { learned: [learned(K3, "203.0.113.9:40001", 5)] };
  const desired = stateOf("a1", { nodes: twoLocationsWithNat(), own });
  const read = applyChanges(EMPTY_HOST, diffHost(desired, EMPTY_HOST, CONTEXT));
  assert.equal(
    isEmptyChange(diffHost(stateOf("a1", { nodes: twoLocationsWithNat(), own }), read, CONTEXT)),
    true,
  );
});

test("a route with a different gateway is replaced without being removed", () => {
  const desired = stateOf("a1");
  const [first, ...others] = desired.routes;
  assert.ok(first);
  const actual = { ...desired, routes: [{ ...first, gateway: undefined }, ...others] };
  const changes = diffHost(desired, actual, CONTEXT);
  assert.deepEqual(changes.setRoutes, [first]);
  assert.deepEqual(changes.removeRoutes, []);
});

test("a route with the same prefix in another table is a different route", () => {
  const desired = stateOf("a1");
  const [first] = desired.routes;
  assert.ok(first);
  const stale = { ...first, table: 1107 };
  const changes = diffHost(desired, { ...desired, routes: [...desired.routes, stale] }, CONTEXT);
  assert.deepEqual(changes.removeRoutes, [stale]);
});

test("a leader that becomes a follower sets its link down and drops its address and peers", () => {
  const leader = applyChanges(EMPTY_HOST, diffHost(stateOf("a1"), EMPTY_HOST, CONTEXT));
  const follower = stateOf("a1", { nodes: twoLocations({ a2: { annotations: { leader: "" } } }) });
  const changes = diffHost(follower, leader, CONTEXT);
  assert.deepEqual([changes.mesh?.create, changes.mesh?.up], [false, false]);
  assert.deepEqual(
    changes.mesh?.removeAddresses.map(({ text }) => text),
    ["10.4.0.1/16"],
  );
  assert.deepEqual(changes.device?.peers, [{ kind: "remove", publicKey: K3 }]);
  assert.equal(changes.firewall?.kind, "replace");
});

test("renumbering swaps the tunnel address and removes no peer", () => {
  const before = stateOf("b1");
  const early = node({
    name: "0",
    location: "0",
    endpoint: "192.0.2.1:51820",
    internalIP: "10.0.9.1/24",
    podCIDR: "10.244.9.0/24",
    key: key(9),
  });
  const changes = diffHost(stateOf("b1", { nodes: [...twoLocations(), early] }), before, CONTEXT);
  assert.deepEqual(
    changes.mesh?.addAddresses.map(({ text }) => text),
    ["10.4.0.3/16"],
  );
  assert.deepEqual(
    changes.mesh?.removeAddresses.map(({ text }) => text),
    ["10.4.0.2/16"],
  );
  assert.ok(changes.device?.peers.every(({ kind }) => kind !== "remove"));
});

test("a modified firewall table is replaced", () => {
  const desired = stateOf("a1");
  assert.equal(diffHost(desired, { ...desired, firewall: undefined }, CONTEXT).firewall?.kind, "replace");
});

test("missing set elements are added and surplus ones removed", () => {
  const desired = stateOf("a1");
  assert.ok(desired.firewall);
  const { sets } = desired.firewall;
  const actual = {
    ...desired,
    firewall: { ...desired.firewall, sets: { ...sets, keep_source: [prefix("192.0.2.0/24")] } },
  };
  const { firewall } = diffHost(desired, actual, CONTEXT);
  assert.deepEqual(firewall, {
    kind: "elements",
    sets: [{ set: "keep_source", add: sets.keep_source, remove: [prefix("192.0.2.0/24")] }],
  });
});

test("a host that is excluded from the mesh keeps its link unchanged", () => {
  const before = stateOf("a1");
  const changes = diffHost(stateOf("a1", { nodes: [] }), before, CONTEXT);
  assert.deepEqual([changes.mesh, changes.device], [undefined, undefined]);
});

test("switching from full to cross removes the local tunnel and leaves no stale route", () => {
  const full = applyChanges(
    EMPTY_HOST,
    diffHost(stateOf("a1", { options: { granularity: "full" } }), EMPTY_HOST, CONTEXT),
  );
  const cross = stateOf("a1", { options: { granularity: "cross" } });
  const changes = diffHost(cross, full, CONTEXT);
  assert.deepEqual(changes.device?.peers, [{ kind: "remove", publicKey: key(2) }]);
  const after = applyChanges(full, changes);
  const texts = (state: HostState) =>
    state.routes.map(({ destination, link }) => `${destination.text} ${link}`).sort();
  assert.deepEqual(texts(after), texts(cross));
});

test("a node that loses its pod CIDR keeps its existing routes and sets", () => {
  const nodes = twoLocations();
  const before = planHost(planInput("a1", { nodes }));
  const lost = planHost(planInput("a1", { nodes: nodes.map(withoutPodCidr("a1")) }));
  assert.equal(lost.ready, false);
  const changes = withoutRemovals(diffHost(lost.state, before.state, { now: 0 }), before.state);
  const after = applyChanges(before.state, changes);
  for (const route of before.state.routes) assert.ok(after.routes.includes(route), route.destination.text);
  assert.deepEqual(after.firewall, before.state.firewall);
  assert.ok(
    isEmptyChange(withoutRemovals(diffHost(lost.state, after, { now: 0 }), after)),
    "the next diff is empty",
  );
});

function withoutPodCidr(name: string) {
  return (node: ReturnType<typeof twoLocations>[number]) =>
    node.metadata.name === name ? { ...node, spec: undefined } : node;
}
