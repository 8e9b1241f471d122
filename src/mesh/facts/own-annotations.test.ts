import assert from "node:assert/strict";
import test from "node:test";
import { evaluateLiveness } from "../../health/index.ts";
import { parseInterfaceAddress } from "../../ip/index.ts";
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
  planInput,
  twoLocations,
  twoLocationsWithNat,
} from "../fixtures.test-kit.ts";
import { type AgentSelf, planAgent } from "../plan/agent.ts";
import { finish } from "../steps.ts";
import { checkInPatch, withAnnotations } from "./own-annotations.ts";

const A1: AgentSelf = {
  publicKey: K1,
  agent: { version: "1.0.0" },
  discovered: {
    internalIP: parseInterfaceAddress("10.0.1.1/24"),
    privateLink: "eth1",
    external: address("198.51.100.1"),
  },
};

/** A Node on which no agent has run yet. */
const NEW_A1 = {
  metadata: { name: "a1", annotations: { "kilo.squat.ai/location": "A" } },
  spec: { podCIDR: "10.244.0.0/24" },
};

test("a new node writes all annotations in one patch", () => {
  const [, ...others] = twoLocations();
  const { plan, patch } = finish(planAgent(planInput("a1", { nodes: [NEW_A1, ...others] }), A1));
  assert.equal(plan.ready, true);
  assert.deepEqual(patch, {
    "kilo.squat.ai/endpoint": "198.51.100.1:51820",
    "kilo.squat.ai/internal-ip": "10.0.1.1/24",
    "kilo.squat.ai/key": K1,
    "kilo.squat.ai/wireguard-ip": "10.4.0.1/16",
    "kilo.squat.ai/discovered-endpoints": "{}",
    "kilo.squat.ai/granularity": "location",
    "kilo.squat.ai/cni-compatibility-ip": "",
    "kilo.squat.ai/last-seen": String(NOW),
    "kilomesh.io/agent": `1.0.0 ${NOW}`,
  });
});

test("a restart writes nothing, before or after a check-in", () => {
  const [, ...others] = twoLocations();
  const { patch } = finish(planAgent(planInput("a1", { nodes: [NEW_A1, ...others] }), A1));
  assert.ok(patch);
  const written = withAnnotations(NEW_A1, patch);
  const again = { nodes: [written, ...others], now: NOW + 20 };
  assert.equal(finish(planAgent(planInput("a1", again), A1)).patch, undefined);
  const checkedIn = withAnnotations(written, checkInPatch({ now: NOW + 30, version: "1.0.0" }));
  assert.equal(
    finish(planAgent(planInput("a1", { ...again, nodes: [checkedIn, ...others] }), A1)).patch,
    undefined,
  );
});

test("a new agent version writes only a check-in", () => {
  const [, ...others] = twoLocations();
  const { patch } = finish(planAgent(planInput("a1", { nodes: [NEW_A1, ...others] }), A1));
  const nodes = [withAnnotations(NEW_A1, patch ?? {}), ...others];
  const upgraded = finish(
    planAgent(planInput("a1", { nodes, now: NOW + 5 }), {
      ...A1,
      agent: { version: "1.0.1" },
    }),
  ).patch;
  assert.deepEqual(upgraded, checkInPatch({ now: NOW + 5, version: "1.0.1" }));
});

test("the mode changes to kilomesh when the last Kilo agent is replaced", () => {
  const kilo = twoLocations().map((object) => withAnnotations(object, { "kilomesh.io/agent": "" }));
  assert.equal(finish(planAgent(planInput("a1", { nodes: kilo }), A1)).plan.mode, "kilo");
  const last = twoLocations().map((object) =>
    object.metadata.name === "a1" ? withAnnotations(object, { "kilomesh.io/agent": "" }) : object,
  );
  assert.equal(finish(planAgent(planInput("a1", { nodes: last }), A1)).plan.mode, "kilomesh");
});

test("a learned endpoint is published only while its session is alive", () => {
  const published = (secondsAgo: number) => {
    const own = { learned: [learned(K3, "203.0.113.9:40001", secondsAgo)] };
    return finish(planAgent(planInput("a1", { nodes: twoLocationsWithNat(), own }), A1)).patch?.[
      "kilo.squat.ai/discovered-endpoints"
    ];
  };
  assert.equal(published(5), `{"${K3}":{"IP":"203.0.113.9","Port":40001,"Zone":""}}`);
  assert.equal(published(180), "{}");
  assert.equal(published(NOW), "{}");
});

test("the endpoint of a Peer without a keepalive is not published", () => {
  const published = (persistentKeepalive: number) => {
    const own = { learned: [learned(KP, "198.51.100.77:4000", 5)] };
    const peers = [laptopPeer({ persistentKeepalive })];
    return finish(planAgent(planInput("a1", { peers, own }), A1)).patch?.[
      "kilo.squat.ai/discovered-endpoints"
    ];
  };
  assert.equal(published(0), "{}");
  assert.equal(published(10), `{"${KP}":{"IP":"198.51.100.77","Port":4000,"Zone":""}}`);
});

test("an outdated endpoint is replaced by the discovered address and the configured port", () => {
  const stale = twoLocations({ a1: { endpoint: "192.0.2.99:4000" } });
  const { patch } = finish(planAgent(planInput("a1", { nodes: stale, options: { port: 51999 } }), A1));
  assert.equal(patch?.["kilo.squat.ai/endpoint"], "198.51.100.1:51999");
});

test("force-endpoint=- clears the endpoint, except in a mixed mesh", () => {
  const forced = twoLocations({ a1: { annotations: { "force-endpoint": "-" } } });
  assert.equal(
    finish(planAgent(planInput("a1", { nodes: forced }), A1)).patch?.["kilo.squat.ai/endpoint"],
    "",
  );
  const mixed = [...forced, node({ name: "k", key: KP, kilo: true })];
  const { plan, patch } = finish(planAgent(planInput("a1", { nodes: mixed }), A1));
  assert.deepEqual(plan.topology.segments[0]?.endpoint, endpoint("198.51.100.1:51820"));
  assert.equal(patch?.["kilo.squat.ai/endpoint"], undefined);
});

test("no node becomes stale during an API server outage of an hour", () => {
  const nodes = twoLocations({ a2: { lastSeen: NOW - 20 }, b1: { lastSeen: NOW - 10 } });
  const liveness = evaluateLiveness({ now: NOW + 3600, lastContact: NOW });
  const { plan } = finish(
    planAgent(planInput("a1", { nodes, now: NOW + 3600, apiServerLastContact: NOW, liveness }), A1),
  );
  assert.deepEqual(plan.counts, { nodes: 3, peers: 0 });
});

test("a host stays in its own plan although its check-ins have failed for an hour", () => {
  const nodes = twoLocations({ a1: { lastSeen: NOW - 3600 } });
  for (const receivedAt of [undefined, new Map([["a1", NOW - 3600]])]) {
    const liveness = evaluateLiveness({ now: NOW, receivedAt });
    const { plan } = finish(planAgent(planInput("a1", { nodes, liveness }), A1));
    assert.equal(plan.ready, true);
    assert.deepEqual(plan.counts, { nodes: 3, peers: 0 });
  }
});

test("a host whose links are all down keeps its announced addresses", () => {
  const { plan, patch } = finish(planAgent(planInput("a1"), { ...A1, discovered: {} }));
  assert.equal(plan.ready, true);
  assert.equal(patch?.["kilo.squat.ai/endpoint"], undefined);
  assert.equal(patch?.["kilo.squat.ai/internal-ip"], undefined);
});

test("forced addresses override discovered ones, and the prefix length is optional", () => {
  const forced = { "force-endpoint": "vpn.example:4000", "force-internal-ip": "10.0.1.7" };
  const { patch } = finish(
    planAgent(planInput("a1", { nodes: twoLocations({ a1: { annotations: forced } }) }), A1),
  );
  assert.equal(patch?.["kilo.squat.ai/endpoint"], "vpn.example:4000");
  assert.equal(patch?.["kilo.squat.ai/internal-ip"], "10.0.1.7/32");
});

test("an invalid forced address is ignored", () => {
  const forced = { "force-endpoint": "127.0.0.1:4000", "force-internal-ip": "foo" };
  const { patch } = finish(
    planAgent(planInput("a1", { nodes: twoLocations({ a1: { annotations: forced } }) }), A1),
  );
  assert.equal(patch?.["kilo.squat.ai/endpoint"], undefined);
  assert.equal(patch?.["kilo.squat.ai/internal-ip"], undefined);
});
