/** Answers, without a pass over the mesh, whether an endpoint can affect anything besides its own path. */
import {
  type Address,
  createPrefixIndex,
  hostPrefix,
  isLocal,
  mergePrefixes,
  networkOf,
  type Prefix,
} from "../../ip/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { PlanInput } from "../options.ts";
import type { Plan } from "../plan/plan.ts";
import type { Steps } from "../steps.ts";

export interface Dependencies {
  /** Whether the address lies in anything that the host routes, blocks or is connected to. */
  isInRoutedRange(address: Address): boolean;
  /**
   * Whether other paths depend on the endpoints of this key, or the other way round. That is so if another object
   * has the key or one of its node's addresses, and for a node outside the topology, which may keep a tunnel.
   */
  isEntangled(publicKey: PublicKey): boolean;
}

type Facts = Pick<MeshFacts, "nodes" | "peers">;

export function* findDependencies(plan: Plan, facts: Facts, input: PlanInput): Steps<Dependencies> {
  const ranges = routedRanges(plan, facts, input);
  yield;
  const contested = contestedKeys(plan, facts);
  yield;
  return dependenciesOf(ranges, new Set([...contested, ...keysThatShareAddresses(facts, input)]));
}

/** A function of its own, so that the result does not keep the planner's input in memory. */
function dependenciesOf(ranges: readonly Prefix[], entangled: ReadonlySet<PublicKey>): Dependencies {
  const index = createPrefixIndex(ranges.map((range) => [range, true]));
  return {
    isInRoutedRange: (address) => isLocal(address) || index.covering(hostPrefix(address)).length > 0,
    isEntangled: (publicKey) => entangled.has(publicKey),
  };
}

/** Includes the objects that are not ready, because their addresses are blocked. */
function routedRanges({ topology, blocked }: Plan, { nodes, peers }: Facts, { options, own }: PlanInput) {
  // A remote leader that is seen at the address of this location's router shares its network.
  const router = topology.own && topology.publishedEndpoints.get(topology.own.leader.publicKey)?.address;
  const addresses = [...(own.addresses ?? []), ...(own.apiServer ?? []), own.gateway, router];
  return mergePrefixes([
    options.subnet,
    ...options.serviceCIDRs,
    ...(own.connected ?? topology.ownNode?.internalIPs.map(networkOf) ?? []),
    ...addresses.flatMap((address) => (address ? hostPrefix(address) : [])),
    ...blocked.list.ranges.map(({ range }) => range),
    ...nodes.flatMap((node) => [...node.podCIDRs, ...node.hosts, ...node.allowedLocationIPs]),
    // A default route is never installed or blocked.
    ...peers.flatMap(({ allowedIPs }) => allowedIPs.filter(({ length }) => length > 0)),
  ]);
}

/** The keys that two objects have, and those of the nodes outside the topology. */
function contestedKeys({ topology }: Plan, { nodes, peers }: Facts): PublicKey[] {
  const members = new Set(topology.segments.flatMap((segment) => segment.members.map(({ name }) => name)));
  const contested = nodes.flatMap(({ name, publicKey }) => (members.has(name) ? [] : (publicKey ?? [])));
  const seen = new Set<PublicKey>();
  for (const { publicKey } of [...nodes, ...peers]) {
    if (publicKey === undefined) continue;
    if (seen.has(publicKey)) contested.push(publicKey);
    seen.add(publicKey);
  }
  return contested;
}

/** A node's candidates depend on the nodes that have one of them as their internal IP or ExternalIP. */
function keysThatShareAddresses(facts: Facts, { own, resolve }: PlanInput): Set<PublicKey> {
  const entangled = new Set<PublicKey>();
  const [internal, external] = [new Map<string, PublicKey>(), new Map<string, PublicKey>()];
  const check = (owners: Map<string, PublicKey>, publicKey: PublicKey, { text }: Address) => {
    const owner = owners.get(text);
    if (owner !== undefined && owner !== publicKey) entangled.add(owner).add(publicKey);
    return owners;
  };
  for (const { publicKey, internalIPs, externalEndpoints } of facts.nodes) {
    if (publicKey === undefined) continue;
    for (const { address } of internalIPs) check(internal, publicKey, address).set(address.text, publicKey);
    for (const { address } of externalEndpoints)
      check(external, publicKey, address).set(address.text, publicKey);
  }
  for (const { publicKey, endpoints, externalEndpoints, discoveredEndpoints } of facts.nodes) {
    if (publicKey === undefined) continue;
    for (const endpoint of [...endpoints, ...externalEndpoints]) {
      const addresses = endpoint.kind === "address" ? [endpoint.address] : (resolve(endpoint.name) ?? []);
      for (const address of addresses) check(internal, publicKey, address);
    }
    for (const report of discoveredEndpoints) check(internal, report.publicKey, report.endpoint.address);
  }
  for (const { publicKey, endpoint } of own.learned) check(internal, publicKey, endpoint.address);
  return entangled;
}
