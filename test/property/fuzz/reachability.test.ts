/** Simulates packets across the plans of a healthy cluster. leaks.test.ts adds faults. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { type Address, addressAt } from "../../../src/ip/index.ts";
import type { Plan } from "../../../src/mesh/index.ts";
import { type DataPlane, planCluster, type Trace } from "./data-plane.ts";
import { type Cluster, clusters, objectsOf, podOf, type SimulatedHost } from "./generators/clusters.ts";
import { runs } from "./runs.ts";

describe("the plans of a healthy cluster", () => {
  it("connect every pod to every other pod, without a loop", () => {
    everyPair((plane, from, to) => {
      const trace = plane.send(from, podOf(from), podOf(to));
      assert.equal(trace.end, "delivered", describeTrace(from, to, trace));
      assert.equal(trace.hops.at(-1), to.name);
    });
  });

  it("connect pods and hosts to other sites' internal IPs when those are routed", () => {
    everyPair((plane, from, to, cluster) => {
      const target = to.internalIP?.address;
      if (target === undefined || to.site === from.site || isShared(target, cluster)) return;
      const fromPod = plane.send(from, podOf(from), target);
      const isRouted = cluster.options.routeInternalIP || cluster.hosts.some(({ kilo }) => kilo);
      if (isRouted)
        assert.deepEqual(
          [fromPod.end, fromPod.hops.at(-1)],
          ["delivered", to.name],
          describeTrace(from, to, fromPod),
        );
      const own = from.internalIP?.address;
      if (!isRouted || own === undefined || isShared(own, cluster)) return;
      const fromHost = plane.send(from, own, target, "host");
      assert.deepEqual(
        [fromHost.end, fromHost.hops.at(-1)],
        ["delivered", to.name],
        describeTrace(from, to, fromHost),
      );
    });
  });

  it("route a site's allowed-location-ips out of the mesh only at that site", () => {
    everyPair((plane, from, to, cluster) => {
      if (to.locationIP === undefined || to.site === from.site) return;
      const trace = plane.send(from, podOf(from), addressAt(to.locationIP, 5) ?? podOf(to));
      const last = cluster.hosts.find(({ name }) => name === trace.hops.at(-1));
      assert.deepEqual([trace.end, last?.site], ["out", to.site], describeTrace(from, to, trace));
    });
  });

  it("agree on peerings, allowed IPs and tunnel addresses", () => {
    everyPair((_plane, from, to, _cluster, plans) => {
      const [here, there] = [plans.get(from.name), plans.get(to.name)];
      if (here === undefined || there === undefined) return;
      const toThere = here.state.mesh?.device.peers.find(({ publicKey }) => publicKey === to.publicKey);
      const toHere = there.state.mesh?.device.peers.find(({ publicKey }) => publicKey === from.publicKey);
      assert.equal(toThere === undefined, toHere === undefined, `${from.name} and ${to.name}`);
      const segments = (plan: typeof here) =>
        plan.topology.segments.map(({ name, tunnelAddress }) => [name, tunnelAddress.text]);
      assert.deepEqual(segments(here), segments(there));
      const others = [...plans.values()].flatMap(({ state }) => state.mesh?.device.peers ?? []);
      const lists = others
        .filter(({ publicKey }) => publicKey === to.publicKey)
        .map(({ allowedIPs }) => textsOf(allowedIPs));
      assert.equal(new Set(lists).size <= 1, true, `allowed IPs of ${to.name}: ${lists.join(" / ")}`);
    });
  });
});

/** Asserts a property for each ordered pair of distinct hosts in every generated cluster. */
function everyPair(
  holds: (
    plane: DataPlane,
    from: SimulatedHost,
    to: SimulatedHost,
    cluster: Cluster,
    plans: ReadonlyMap<string, Plan>,
  ) => void,
): void {
  fc.assert(
    fc.property(clusters(), (cluster) => {
      const { plans, plane } = planCluster(cluster, objectsOf(cluster));
      for (const from of cluster.hosts) {
        for (const to of cluster.hosts.filter((host) => host !== from))
          holds(plane, from, to, cluster, plans);
      }
    }),
    runs(12),
  );
}

function isShared(address: Address, { hosts }: Cluster): boolean {
  return hosts.filter(({ internalIP }) => internalIP?.address.text === address.text).length > 1;
}

function textsOf(prefixes: readonly { readonly text: string }[]): string {
  return prefixes.map(({ text }) => text).join();
}

function describeTrace(from: SimulatedHost, to: SimulatedHost, trace: Trace): string {
  return `${from.name} to ${to.name}: ${JSON.stringify(trace)}`;
}
