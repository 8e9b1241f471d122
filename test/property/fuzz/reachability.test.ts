/** Simulates packets across the plans of all hosts in a cluster. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import {
  type Address,
  addressAt,
  containsAddress,
  containsPrefix,
  networkOf,
  type Prefix,
  parsePrefix,
} from "../../../src/ip/index.ts";
import { NOW } from "../../../src/mesh/fixtures.test-kit.ts";
import { ANNOTATIONS, type Plan } from "../../../src/mesh/index.ts";
import { neighbourhood } from "../../../src/mesh/topology/segments.ts";
import { DataPlane, type Trace } from "./data-plane.ts";
import {
  type Cluster,
  clusters,
  type Objects,
  objectsOf,
  podOf,
  type SimulatedHost,
} from "./generators/clusters.ts";
import { applyFaults, objectFaults } from "./generators/object-faults.ts";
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
      const fromHost = plane.send(from, own, target, "none");
      assert.deepEqual(
        [fromHost.end, fromHost.hops.at(-1)],
        ["delivered", to.name],
        describeTrace(from, to, fromHost),
      );
    });
  });

  it("route a site's allowed-location-ips out of the mesh only at that site", () => {
    everyPair((plane, from, to) => {
      if (to.locationIP === undefined || to.site === from.site) return;
      const trace = plane.send(from, podOf(from), addressAt(to.locationIP, 5) ?? podOf(to));
      const last = plane.hostNamed(trace.hops.at(-1));
      assert.deepEqual([trace.end, last?.site], ["out", to.site], describeTrace(from, to, trace));
    });
  });

  it("agree on peerings, allowed IPs and tunnel addresses", () => {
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

describe("the plans of a cluster with faults", () => {
  it("never send traffic unencrypted to the internal IP of a dead node in another site", () => {
    const deadFlags = fc.array(fc.boolean(), { minLength: 8, maxLength: 8 });
    fc.assert(
      fc.property(clusters(), deadFlags, (cluster, dead) => {
        const { nodes, peers } = objectsOf(cluster);
        const annotations = { [ANNOTATIONS.lastSeen]: String(NOW - 3600) };
        const after = nodes.map((node, i) => {
          const { metadata } = node;
          const died = { ...metadata, annotations: { ...metadata.annotations, ...annotations } };
          return dead[i] === true ? { ...node, metadata: died } : node;
        });
        const plane = new DataPlane(cluster, { nodes: after, peers });
        const isDead = (host: SimulatedHost) => dead[cluster.hosts.indexOf(host)] === true;
        for (const from of cluster.hosts.filter((host) => !isDead(host))) {
          for (const to of cluster.hosts.filter((host) => isDead(host) && host.site !== from.site)) {
            const target = to.internalIP?.address;
            // Without a public IP or keepalive, the internal IP is the node's endpoint and must stay
            // reachable.
            const isEndpoint = to.publicIP === undefined && to.keepalive === 0;
            if (target === undefined || isEndpoint || isShared(target, cluster)) continue;
            const trace = plane.send(from, podOf(from), target);
            if (cluster.options.routeInternalIP)
              assert.notEqual(trace.end, "out", describeTrace(from, to, trace));
          }
        }
      }),
      runs(25),
    );
  });

  it("never send traffic for pods, tunnel addresses or Peers out unencrypted or in a loop", () => {
    fc.assert(
      fc.property(clusters(), objectFaults(), (cluster, faults) => {
        const objects = applyFaults(objectsOf(cluster), faults);
        const plane = new DataPlane(cluster, objects);
        for (const from of cluster.hosts.filter(({ name }) => plane.hasPods(name, objects))) {
          const source = podOf(from);
          const internal = meshAddresses(plane, cluster, objects);
          for (const destination of internal.filter(({ family }) => family === source.family)) {
            const trace = plane.send(from, source, destination);
            const message = `${from.name} to ${destination.text}: ${JSON.stringify(trace)}`;
            if (
              !isLeftToCni(plane, trace, destination, cluster) &&
              !isCoveredAndUnrouted(plane, trace, destination, cluster, objects) &&
              !isLocationIP(plane, trace, destination, cluster, objects)
            )
              assert.notEqual(trace.end, "out", message);
            if (!isMisdirectedInLocationIP(plane, trace, destination))
              assert.notEqual(trace.end, "loop", message);
          }
        }
      }),
      runs(25),
    );
  });
});

/** Asserts a property for each ordered pair of distinct hosts in every generated cluster. */
function everyPair(
  holds: (plane: DataPlane, from: SimulatedHost, to: SimulatedHost, cluster: Cluster) => void,
): void {
  fc.assert(
    fc.property(clusters(), (cluster) => {
      const plane = new DataPlane(cluster, objectsOf(cluster));
      for (const from of cluster.hosts) {
        for (const to of cluster.hosts.filter((host) => host !== from)) holds(plane, from, to, cluster);
      }
    }),
    runs(12),
  );
}

function isShared(address: Address, { hosts }: Cluster): boolean {
  return hosts.filter(({ internalIP }) => internalIP?.address.text === address.text).length > 1;
}

/** Returns addresses that must stay inside the mesh: those of pods, tunnels and Peers. */
function meshAddresses(plane: DataPlane, { hosts, options }: Cluster, objects: Objects): Address[] {
  const { peers } = objects;
  const pods = hosts.filter((host) => plane.hasPods(host.name, objects)).map(podOf);
  const tunnels = [addressAt(options.subnet, 1), addressAt(options.subnet, 3), addressAt(options.subnet, 77)];
  const ofPeers = peers.flatMap(({ spec }) => spec?.allowedIPs ?? []).map((text) => parsePrefix(text));
  const inside = ofPeers.filter((prefix) => prefix !== undefined && prefix.length > 0);
  return [...pods, ...tunnels, ...inside.map((prefix) => prefix && addressAt(prefix, 66))].filter(
    (found) => found !== undefined,
  );
}

/**
 * With `--local=false`, the mesh does not route a neighbour's pod CIDR, even if that covers a Peer's address.
 * Pods that it covers are judged by `isCoveredAndUnrouted`.
 */
function isLeftToCni(plane: DataPlane, { hops }: Trace, to: Address, { options, hosts }: Cluster): boolean {
  const topology = plane.plans.get(hops.at(-1) ?? "")?.topology;
  if (options.local || topology === undefined || hosts.some((host) => podOf(host).text === to.text))
    return false;
  const nodes = topology.segments.flatMap(({ members }) => members);
  const own = nodes.find(({ name }) => name === topology.hostname);
  const neighbours = nodes.filter(
    (node) =>
      own !== undefined && node !== own && neighbourhood(node, topology) === neighbourhood(own, topology),
  );
  return neighbours.some(({ name, podCIDRs }) => {
    const actual = plane.hostNamed(name)?.podCIDR;
    return podCIDRs.some((pods) => pods.text !== actual?.text && containsAddress(pods, to));
  });
}

/** A pod CIDR without a route is not blocked while it lies inside that of another Node. See docs/operate/threat-model.md. */
function isCoveredAndUnrouted(
  plane: DataPlane,
  { hops }: Trace,
  to: Address,
  { hosts }: Cluster,
  { nodes }: Objects,
): boolean {
  const owner = hosts.find(({ podCIDR }) => containsAddress(podCIDR, to));
  const plan = plane.plans.get(hops.at(-1) ?? "");
  if (owner === undefined || plan === undefined || hasRoute(owner, plan)) return false;
  const others = nodes.filter(({ metadata }) => metadata.name !== owner.name);
  const ranges = others.flatMap(({ spec }) => parsePrefix(spec?.podCIDR ?? "") ?? []);
  return ranges.some((range) => containsPrefix(range, owner.podCIDR));
}

/** False if the node is out of the mesh, its pod CIDR is contested, or this plan cannot use its leader's key. */
function hasRoute({ name, podCIDR }: SimulatedHost, { topology, problems }: Plan): boolean {
  const leader = topology.segments.find(({ members }) => members.some((node) => node.name === name))?.leader;
  if (leader === undefined) return false;
  if (leader.name !== topology.hostname && leader.publicKey === topology.ownNode?.publicKey) return false;
  return !problems.some(({ object, reason, message }) =>
    reason === "duplicate-key"
      ? object.name === leader.name && message.includes("is excluded from the mesh")
      : reason === "duplicate-prefix" && object.name === name && message.includes(podCIDR.text),
  );
}

/** A location does not block its own allowed-location-ips, even if a Peer that gets no route lists them too. */
function isLocationIP(
  plane: DataPlane,
  { hops }: Trace,
  to: Address,
  { options, hosts }: Cluster,
  { nodes }: Objects,
): boolean {
  const contains = (prefix?: Prefix) => prefix !== undefined && containsAddress(prefix, to);
  const local = nodes
    .filter(({ metadata }) => plane.hostNamed(metadata.name)?.site === plane.hostNamed(hops.at(-1))?.site)
    .flatMap(({ metadata }) => metadata.annotations?.[ANNOTATIONS.allowedLocationIPs]?.split(",") ?? []);
  return (
    local.some((text) => contains(parsePrefix(text))) &&
    ![options.subnet, ...hosts.map(({ podCIDR }) => podCIDR)].some(contains)
  );
}

/**
 * A node can receive packets for an address that its host lacks: a wrong `force-internal-ip`, or the tunnel address
 * of a leader with the same key. It sends them back if another location's allowed-location-ips contain the address.
 * See docs/network/annotations.md.
 */
function isMisdirectedInLocationIP(plane: DataPlane, { hops }: Trace, to: Address): boolean {
  const cycle = hops.slice(hops.indexOf(hops.at(-1) ?? ""));
  const peers = cycle.flatMap((name) => plane.plans.get(name)?.state.mesh?.device.peers ?? []);
  return cycle.some((name) => {
    const { ownNode, segments = [] } = plane.plans.get(name)?.topology ?? {};
    const others = segments.filter(({ members }) => members.every((node) => node.name !== name));
    const own = segments.find((segment) => !others.includes(segment));
    // `hosts` also lists an internal IP that lost a conflict, which no leader has as an allowed IP.
    const allowedIPs = peers.flatMap((peer) =>
      peer.publicKey === own?.leader.publicKey ? peer.allowedIPs : [],
    );
    const lan = plane.hostNamed(name)?.internalIP;
    const isWrongInternalIP =
      ownNode?.hosts.some(
        (host) => containsAddress(host, to) && allowedIPs.some(({ text }) => text === host.text),
      ) &&
      (lan === undefined || !containsAddress(networkOf(lan), to));
    const isSharedKey = others.some(
      ({ leader, tunnelAddress }) =>
        tunnelAddress.text === to.text && leader.publicKey === ownNode?.publicKey,
    );
    const isListedInCycle = others.some(
      ({ leader, members }) =>
        cycle.includes(leader.name) &&
        members.flatMap((node) => node.allowedLocationIPs).some((prefix) => containsAddress(prefix, to)),
    );
    return (isWrongInternalIP || isSharedKey) && isListedInCycle;
  });
}

function textsOf(prefixes: readonly { readonly text: string }[]): string {
  return prefixes.map(({ text }) => text).join();
}

function describeTrace(from: SimulatedHost, to: SimulatedHost, trace: Trace): string {
  return `${from.name} to ${to.name}: ${JSON.stringify(trace)}`;
}
