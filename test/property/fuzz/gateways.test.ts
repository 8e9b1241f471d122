/** Simulates packets across clusters whose locations have standbys, before, during and after a failover. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { type Address, addressAt } from "../../../src/ip/index.ts";
import { address, key } from "../../../src/mesh/fixtures.test-kit.ts";
import {
  newLeaders,
  type PeerObject,
  type Plan,
  type Route,
  routeKey,
  type Segment,
  servingGateway,
  switchLeaders,
} from "../../../src/mesh/index.ts";
import { DataPlane, planCluster } from "./data-plane.ts";
import {
  type Cluster,
  clusters,
  type Objects,
  objectsOf,
  planAt,
  podOf,
  type SimulatedHost,
} from "./generators/clusters.ts";
import { runs } from "./runs.ts";

interface Scene {
  readonly cluster: Cluster;
  readonly objects: Objects;
  readonly plans: ReadonlyMap<string, Plan>;
  readonly plane: DataPlane;
  readonly segments: readonly Segment[];
  /** An address of the only Peer. */
  readonly laptop: Address;
}

/** Clusters with failover, and a Peer that names some of the nodes as its gateways. */
function scenes(): fc.Arbitrary<Scene> {
  const names = fc.array(fc.nat(10), { maxLength: 4 });
  return fc.tuple(clusters({ failover: true }), names).map(([cluster, named]) => {
    const laptop = address(cluster.options.subnet.family === 4 ? "10.5.0.1" : "fd00:5::1");
    const peer: PeerObject = {
      metadata: { name: "laptop", annotations: { "kilomesh.io/gateways": named.map((i) => `n${i}`).join() } },
      spec: { publicKey: key(80), allowedIPs: [`${laptop.text}/${laptop.family === 4 ? 32 : 128}`] },
    };
    const objects = { ...objectsOf(cluster), peers: [peer] };
    const { plans, plane } = planCluster(cluster, objects);
    const segments = [...plans.values()][0]?.topology.segments ?? [];
    return { cluster, objects, plans, plane, segments, laptop };
  });
}

function forAll(holds: (scene: Scene) => void, count = 25): void {
  fc.assert(fc.property(scenes(), holds), runs(count));
}

function hostOf({ cluster }: Scene, { name }: { readonly name: string }): SimulatedHost {
  return cluster.hosts.find((host) => host.name === name) ?? assert.fail(`no host ${name}`);
}

/** The plan of a host that has received a winning claim of this node. */
function planUnder(claimant: string, host: SimulatedHost, { cluster, objects }: Scene): Plan {
  return planAt(host, cluster, objects, new Map([[claimant, 100]]));
}

/** The gateways that stay gateways when they stop leading, so that no address or tunnel comes or goes. */
function candidates(scene: Scene): (readonly [Segment, string])[] {
  const names = (segment: Segment | undefined) => segment?.gateways.map(({ node }) => node.name).join();
  return scene.segments.flatMap((segment) =>
    segment.gateways
      .filter(
        ({ node }) => names(planUnder(node.name, hostOf(scene, node), scene).topology.own) === names(segment),
      )
      .map(({ node }) => [segment, node.name] as const),
  );
}

/** A leader whose endpoint is its IPv6 internal IP changes the source of all its routes in the next plan. */
function routeTexts(routes: readonly Route[], { publicIP, podCIDR }: SimulatedHost): string[] {
  const hasExactSource = publicIP !== undefined || podCIDR.family === 4;
  const text = (route: Route) =>
    `${routeKey(route)} ${route.link} ${route.gateway?.text} ${hasExactSource && route.source?.text}`;
  return routes.map(text).sort();
}

function targetsOf({ cluster, segments, laptop }: Scene): Address[] {
  return [
    ...cluster.hosts.map(podOf),
    ...cluster.hosts.flatMap(({ internalIP }) => internalIP?.address ?? []),
    ...cluster.hosts.flatMap(({ locationIP }) => (locationIP && addressAt(locationIP, 5)) ?? []),
    ...segments.map(({ tunnelAddress }) => tunnelAddress),
    laptop,
  ];
}

describe("a change of leader", () => {
  it("changes only the routes and addresses that the handover predicts, on the nodes of the location", () => {
    forAll((scene) => {
      for (const [segment, claimant] of candidates(scene)) {
        for (const member of segment.members) {
          const before = scene.plans.get(member.name) ?? assert.fail();
          const after = planUnder(claimant, hostOf(scene, member), scene);
          const leader = after.topology.own?.leader ?? assert.fail();
          const rest = ({ state: { routes: _, mesh, ...state }, forwardsIPv6, published }: Plan) => ({
            ...state,
            forwardsIPv6,
            up: mesh?.up,
            device: mesh?.device,
            announced: published.wireguardIP,
          });
          assert.equal(leader.name, claimant);
          assert.deepEqual(rest(before), rest(after));
          const switched = switchLeaders(before, newLeaders(before.topology, new Map([[claimant, 100]])))
            ?.plan.state;
          assert.deepEqual(
            routeTexts(switched?.routes ?? [], hostOf(scene, member)),
            routeTexts(after.state.routes, hostOf(scene, member)),
          );
          assert.deepEqual(switched?.mesh?.addresses, after.state.mesh?.addresses);
        }
      }
    });
  });

  it("neither leaks nor loops while only some nodes know of it", () => {
    const informed = fc.array(fc.boolean(), { minLength: 8, maxLength: 8 });
    fc.assert(
      fc.property(scenes(), informed, (scene, knows) => {
        const { cluster, plans, segments, laptop } = scene;
        const inside = [...cluster.hosts.map(podOf), ...segments.map((each) => each.tunnelAddress), laptop];
        for (const [, claimant] of candidates(scene)) {
          const plane = new DataPlane(cluster, (host) => {
            const isInformed = host.name === claimant || knows[cluster.hosts.indexOf(host)];
            return (isInformed ? planUnder(claimant, host, scene) : (plans.get(host.name) ?? assert.fail()))
              .state;
          });
          for (const from of cluster.hosts) {
            for (const to of inside) {
              const trace = plane.send(from, podOf(from), to);
              assert.ok(trace.end !== "out" && trace.end !== "loop", `${to.text}: ${JSON.stringify(trace)}`);
            }
          }
        }
      }),
      runs(12),
    );
  });
});

describe("opening the gate", () => {
  it("changes the path of no packet, and no announced address", () => {
    forAll((scene) => {
      const hosts = scene.cluster.hosts.map((host) => ({ ...host, claim: 0 }));
      const peers = scene.objects.peers.map((peer) => ({ ...peer, metadata: { name: "laptop" } }));
      const [closed, open] = ([2, 3] as const).map((level) => {
        const cluster = { ...scene.cluster, hosts, level };
        const { plans, plane } = planCluster(cluster, { ...objectsOf(cluster), peers });
        return hosts.flatMap((from) => [
          plans.get(from.name)?.published.wireguardIP,
          ...targetsOf(scene).map((to) => {
            const { end, hops } = plane.send(from, podOf(from), to);
            return `${to.text} ${end} ${hops.join()}`;
          }),
        ]);
      });
      assert.deepEqual(open, closed);
    });
  });
});

describe("a Peer", () => {
  it("exchanges packets with every pod through the gateway that serves it", () => {
    forAll((scene) => {
      const { plans, plane, laptop } = scene;
      for (const segment of scene.segments) {
        const [peer] = plans.get(segment.leader.name)?.topology.peers ?? [];
        const gateway = hostOf(scene, servingGateway(segment, peer?.facts ?? assert.fail()));
        for (const host of segment.members.map((member) => hostOf(scene, member))) {
          const request = plane.send(gateway, laptop, podOf(host), "mesh");
          const reply = plane.send(host, podOf(host), laptop);
          assert.deepEqual([request.end, request.hops.at(-1)], ["delivered", host.name]);
          assert.deepEqual([reply.end, reply.hops], ["peer", request.hops.toReversed()]);
        }
      }
    });
  });
});

describe("a gateway with a public address", () => {
  it("reaches every remote gateway from its probe address in one hop, in both directions", () => {
    forAll((scene) => {
      const ends = scene.segments.flatMap((segment) =>
        [{ node: segment.leader, probeAddress: segment.tunnelAddress }, ...segment.gateways].map((end) => ({
          segment,
          host: hostOf(scene, end.node),
          address: end.probeAddress,
        })),
      );
      for (const from of ends.filter(({ host }) => host.publicIP !== undefined)) {
        for (const to of ends.filter(({ segment }) => segment !== from.segment)) {
          const there = scene.plane.send(from.host, from.address, to.address, "host");
          const back = scene.plane.send(to.host, to.address, from.address, "host");
          const names = [from.host.name, to.host.name];
          assert.deepEqual([there.end, there.hops], ["delivered", names], there.reason);
          assert.deepEqual([back.end, back.hops], ["delivered", names.toReversed()], back.reason);
        }
      }
    });
  });
});
