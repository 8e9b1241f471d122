/** Answers, without a pass over the mesh, which paths a key concerns, and whether its endpoints affect anything else. */
import {
  type Address,
  createPrefixIndex,
  hostPrefix,
  isLocal,
  mergePrefixes,
  networkOf,
  type Prefix,
  type PrefixIndex,
} from "../../ip/index.ts";
import { type Endpoint, formatEndpoint, type PublicKey } from "../../wireguard/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { PlanInput } from "../options.ts";
import { isSegment } from "../plan/ownership.ts";
import type { Plan } from "../plan/plan.ts";
import { mapInSteps, type Steps } from "../steps.ts";
import { compareBytes } from "../topology/order.ts";
import type { Segment, Topology } from "../topology/topology.ts";
import { findByName, type PathOwner } from "./table.ts";

type Facts = Pick<MeshFacts, "nodes" | "peers">;

export function* findDependencies(plan: Plan, facts: Facts, input: PlanInput): Steps<Dependencies> {
  const ranges = routedRanges(plan, facts, input);
  yield;
  const contested = contestedKeys(plan, facts);
  yield;
  const dependencies = new Dependencies(ranges, [...contested, ...keysThatShareAddresses(facts, input)]);
  const { segments, peers } = plan.topology;
  yield* mapInSteps([...segments, ...peers], (owner) => dependencies.add(owner));
  return dependencies;
}

/** It only ever learns more. What no longer holds can cost a full plan, but never gives a wrong one. */
export class Dependencies {
  readonly #ranges: PrefixIndex<true>;
  readonly #entangled: ReadonlySet<PublicKey>;
  /** The names of segments and Peers, by key. */
  readonly #owners = new Map<PublicKey, string>();
  /** The names of the segments in which a node reports an endpoint for the key. */
  readonly #reporters = new Map<PublicKey, Set<string>>();
  /** The name of the node that has announced an endpoint, or "" if several have. */
  readonly #announcers = new Map<string, string>();

  constructor(ranges: readonly Prefix[], entangled: readonly PublicKey[]) {
    this.#ranges = createPrefixIndex(ranges.map((range) => [range, true]));
    this.#entangled = new Set(entangled);
  }

  add(owner: PathOwner): void {
    if (!isSegment(owner)) this.#owners.set(owner.facts.publicKey, owner.name);
    else for (const node of owner.members) this.addNode(node, owner);
  }

  /** Call it again with a node whose endpoints or reports have changed. */
  addNode({ name, publicKey, endpoints, discoveredEndpoints }: ReadyNode, segment: Segment): void {
    this.#owners.set(publicKey, segment.name);
    for (const text of endpoints.map(formatEndpoint))
      this.#announcers.set(text, (this.#announcers.get(text) ?? name) === name ? name : "");
    for (const { publicKey } of discoveredEndpoints)
      this.#reporters.set(publicKey, (this.#reporters.get(publicKey) ?? new Set<string>()).add(segment.name));
  }

  /** Whether the address lies in anything that the host routes, blocks or is connected to. */
  isInRoutedRange(address: Address): boolean {
    return isLocal(address) || this.#ranges.covering(hostPrefix(address)).length > 0;
  }

  /**
   * Whether other paths depend on the endpoints of this key, or the other way round. That is so if another object
   * has the key or one of its node's addresses, and for a node outside the topology, which may keep a tunnel.
   */
  isEntangled(publicKey: PublicKey): boolean {
    return this.#entangled.has(publicKey);
  }

  isAnnouncedBySeveral(endpoint: Endpoint): boolean {
    return this.#announcers.get(formatEndpoint(endpoint)) === "";
  }

  ownersOf(keys: Iterable<PublicKey>, topology: Topology): PathOwner[] {
    const names = [...new Set([...keys].flatMap((key) => this.#owners.get(key) ?? []))];
    return names.flatMap(
      (name) => findByName(topology.segments, name) ?? findByName(topology.peers, name) ?? [],
    );
  }

  /** In the order of the topology, in which the planner reads their reports. */
  reportersOf(keys: Iterable<PublicKey>, { segments }: Topology): Segment[] {
    const names = new Set([...keys].flatMap((key) => [...(this.#reporters.get(key) ?? [])]));
    return [...names].sort(compareBytes).flatMap((name) => findByName(segments, name) ?? []);
  }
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
