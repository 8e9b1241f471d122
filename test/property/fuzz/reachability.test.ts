/** All plans of a cluster together: packets follow them from pod to pod. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { type Address, addressAt, parsePrefix } from "../../../src/ip/index.ts";
import { NOW } from "../../../src/mesh/fixtures.test-kit.ts";
import { ANNOTATIONS } from "../../../src/mesh/index.ts";
import { DataPlane, type Journey } from "./data-plane.ts";
import { type Cluster, clusters, type Objects, objectsOf, type Place, podOf } from "./places.ts";
import { runs } from "./runs.ts";
import { spoiled, spoilers } from "./spoilers.ts";

describe("the plans of all hosts of a healthy cluster together", () => {
  it("lead every pod to every pod, without a loop", () => {
    everyPair((plane, from, to) => {
      const journey = plane.send(from, podOf(from), podOf(to));
      assert.equal(journey.end, "delivered", told(from, to, journey));
      assert.equal(journey.hops.at(-1), to.name);
    });
  });

  it("lead every pod and every host to internal IPs of other sites by the mesh, or no pod there at all", () => {
    everyPair((plane, from, to, cluster) => {
      const target = to.internalIP?.address;
      if (target === undefined || to.site === from.site || isShared(target, cluster)) return;
      const fromPod = plane.send(from, podOf(from), target);
      const isRouted = cluster.options.routeInternalIP || cluster.places.some(({ kilo }) => kilo);
      if (isRouted)
        assert.deepEqual([fromPod.end, fromPod.hops.at(-1)], ["delivered", to.name], told(from, to, fromPod));
      const own = from.internalIP?.address;
      if (!isRouted || own === undefined || isShared(own, cluster)) return;
      const fromHost = plane.send(from, own, target, "none");
      assert.deepEqual(
        [fromHost.end, fromHost.hops.at(-1)],
        ["delivered", to.name],
        told(from, to, fromHost),
      );
    });
  });

  it("lead every pod to the networks behind other sites, and out only there", () => {
    everyPair((plane, from, to) => {
      if (to.locationIP === undefined || to.site === from.site) return;
      const journey = plane.send(from, podOf(from), addressAt(to.locationIP, 5) ?? podOf(to));
      const last = plane.placeOf(journey.hops.at(-1));
      assert.deepEqual([journey.end, last?.site], ["out", to.site], told(from, to, journey));
    });
  });

  it("agree about each pair of leaders: who has whom as a peer, what lies behind it, and at which address", () => {
    everyPair((plane, from, to) => {
      const [here, there] = [plane.plans.get(from.name), plane.plans.get(to.name)];
      if (here === undefined || there === undefined) return;
      const toThere = here.state.mesh?.device.peers.find(({ publicKey }) => publicKey === to.publicKey);
      const toHere = there.state.mesh?.device.peers.find(({ publicKey }) => publicKey === from.publicKey);
      assert.equal(toThere === undefined, toHere === undefined, `${from.name} and ${to.name}`);
      const segments = (plan: typeof here) =>
        plan.topology.segments.map(({ name, tunnelAddress }) => [name, tunnelAddress.text]);
      assert.deepEqual(segments(here), segments(there));
      const others = [...plane.plans.values()].flatMap(({ state }) => state.mesh?.device.peers ?? []);
      const lists = others
        .filter(({ publicKey }) => publicKey === to.publicKey)
        .map(({ allowedIPs }) => textsOf(allowedIPs));
      assert.equal(new Set(lists).size <= 1, true, `allowed IPs of ${to.name}: ${lists.join(" / ")}`);
    });
  });
});

describe("the plans of all hosts together, whatever goes wrong", () => {
  it("let no packet to the internal IP of a dead node elsewhere out in clear", () => {
    const everybody = fc.array(fc.boolean(), { minLength: 8, maxLength: 8 });
    fc.assert(
      fc.property(clusters(), everybody, (cluster, dead) => {
        const { nodes, peers } = objectsOf(cluster);
        const annotations = { [ANNOTATIONS.lastSeen]: String(NOW - 3600) };
        const after = nodes.map((node, i) => {
          const { metadata } = node;
          const died = { ...metadata, annotations: { ...metadata.annotations, ...annotations } };
          return dead[i] === true ? { ...node, metadata: died } : node;
        });
        const plane = new DataPlane(cluster, { nodes: after, peers });
        const isDead = (place: Place) => dead[cluster.places.indexOf(place)] === true;
        for (const from of cluster.places.filter((place) => !isDead(place))) {
          for (const to of cluster.places.filter((place) => isDead(place) && place.site !== from.site)) {
            const target = to.internalIP?.address;
            // Where it has no other address, others call it there.
            const isEndpoint = to.publicIP === undefined && to.keepalive === 0;
            if (target === undefined || isEndpoint || isShared(target, cluster)) continue;
            const journey = plane.send(from, podOf(from), target);
            if (cluster.options.routeInternalIP) assert.notEqual(journey.end, "out", told(from, to, journey));
          }
        }
      }),
      runs(25),
    );
  });

  it("let no packet to a pod, a tunnel address or a Peer's network out of a site in clear, and none turns in a circle", () => {
    fc.assert(
      fc.property(clusters(), spoilers(), (cluster, wrong) => {
        const objects = spoiled(objectsOf(cluster), wrong);
        const plane = new DataPlane(cluster, objects);
        for (const from of cluster.places.filter(({ name }) => plane.hasPods(name, objects))) {
          const source = podOf(from);
          const closed = closedAddresses(plane, cluster, objects);
          for (const destination of closed.filter(({ family }) => family === source.family)) {
            const journey = plane.send(from, source, destination);
            const message = `${from.name} to ${destination.text}: ${JSON.stringify(journey)}`;
            assert.notEqual(journey.end, "out", message);
            assert.notEqual(journey.end, "loop", message);
          }
        }
      }),
      runs(25),
    );
  });
});

/** Holds for each ordered pair of different hosts of every healthy cluster. */
function everyPair(holds: (plane: DataPlane, from: Place, to: Place, cluster: Cluster) => void): void {
  fc.assert(
    fc.property(clusters(), (cluster) => {
      const plane = new DataPlane(cluster, objectsOf(cluster));
      for (const from of cluster.places) {
        for (const to of cluster.places.filter((place) => place !== from)) holds(plane, from, to, cluster);
      }
    }),
    runs(12),
  );
}

function isShared(address: Address, { places }: Cluster): boolean {
  return places.filter(({ internalIP }) => internalIP?.address.text === address.text).length > 1;
}

/** Addresses that belong to the mesh: of pods of every Node object, of tunnels, of Peers. */
function closedAddresses(plane: DataPlane, { places, options }: Cluster, objects: Objects): Address[] {
  const { peers } = objects;
  const pods = places.filter(({ name }) => plane.hasPods(name, objects)).map(podOf);
  const tunnels = [addressAt(options.subnet, 1), addressAt(options.subnet, 3), addressAt(options.subnet, 77)];
  const ofPeers = peers.flatMap(({ spec }) => spec?.allowedIPs ?? []).map((text) => parsePrefix(text));
  const inside = ofPeers.filter((prefix) => prefix !== undefined && prefix.length > 0);
  return [...pods, ...tunnels, ...inside.map((prefix) => prefix && addressAt(prefix, 66))].filter(
    (found) => found !== undefined,
  );
}

function textsOf(prefixes: readonly { readonly text: string }[]): string {
  return prefixes.map(({ text }) => text).join();
}

function told(from: Place, to: Place, journey: Journey): string {
  return `${from.name} to ${to.name}: ${JSON.stringify(journey)}`;
}
