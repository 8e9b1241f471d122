/** Answers, without a pass over the mesh, whether an endpoint can affect anything besides its own tunnel. */
import {
  type Address,
  createPrefixIndex,
  hostPrefix,
  isLocal,
  mergePrefixes,
  networkOf,
  type PrefixIndex,
} from "../../ip/index.ts";
import { type Endpoint, formatEndpoint, type PublicKey, type SocketEndpoint } from "../../wireguard/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { PlanInput } from "../options.ts";
import type { Plan } from "../plan/plan.ts";
import { compareBytes } from "../topology/order.ts";

/** An entry of a `discovered-endpoints` annotation. */
export interface Report {
  /** The reporter's position in `Topology.segments`. */
  readonly segment: number;
  readonly reporter: string;
  readonly endpoint: SocketEndpoint;
}

/** Positions stay valid, because an incremental update neither adds nor removes a segment or a Peer. */
export class MeshIndex {
  readonly #segments = new Map<PublicKey, number>();
  readonly #peers = new Map<PublicKey, number>();
  readonly #reports = new Map<PublicKey, Report[]>();
  /** How many nodes announce each endpoint. */
  readonly #announced = new Map<string, number>();
  readonly #conflicting = new Set<PublicKey>();
  readonly #special: PrefixIndex<true>;

  constructor(plan: Plan, facts: Pick<MeshFacts, "nodes" | "peers">, input: PlanInput) {
    const { segments, peers } = plan.topology;
    for (const [segment, { members }] of segments.entries()) {
      for (const { name, publicKey, endpoints, discoveredEndpoints } of members) {
        this.#addOwner(this.#segments, publicKey, segment);
        this.#count(endpoints, 1);
        for (const { publicKey, endpoint } of discoveredEndpoints) {
          const report = { segment, reporter: name, endpoint };
          if (this.#reports.get(publicKey)?.push(report) === undefined)
            this.#reports.set(publicKey, [report]);
        }
      }
    }
    for (const [position, { facts }] of peers.entries())
      this.#addOwner(this.#peers, facts.publicKey, position);
    this.#findSharedAddresses(
      segments.flatMap(({ members }) => members),
      input,
    );
    this.#special = createPrefixIndex(specialRanges(plan, facts, input).map((range) => [range, true]));
    // The first lookup builds the prefix index, and the first change should not pay for that.
    this.#special.covering(input.options.subnet);
  }

  segmentOf(publicKey: PublicKey): number | undefined {
    return this.#segments.get(publicKey);
  }

  peerOf(publicKey: PublicKey): number | undefined {
    return this.#peers.get(publicKey);
  }

  /** In the order in which the planner reads them. */
  reportsOf(publicKey: PublicKey): readonly Report[] {
    return this.#reports.get(publicKey) ?? [];
  }

  /** The same after one reporter has changed or dropped its entry. */
  reportsWith(publicKey: PublicKey, from: Omit<Report, "endpoint">, endpoint?: SocketEndpoint): Report[] {
    const reports = this.reportsOf(publicKey).filter(({ reporter }) => reporter !== from.reporter);
    if (endpoint === undefined) return reports;
    const next = reports.findIndex(
      ({ segment, reporter }) => (segment - from.segment || compareBytes(reporter, from.reporter)) > 0,
    );
    return reports.toSpliced(next < 0 ? reports.length : next, 0, { ...from, endpoint });
  }

  announcers(endpoint: Endpoint): number {
    return this.#announced.get(formatEndpoint(endpoint)) ?? 0;
  }

  /** Whether another object has the same key, or a node shares an address with the key's node. */
  hasConflict(publicKey: PublicKey): boolean {
    return this.#conflicting.has(publicKey);
  }

  /** Whether the address lies outside everything that the host routes, blocks or is connected to. */
  isOrdinary(address: Address): boolean {
    return !isLocal(address) && this.#special.covering(hostPrefix(address)).length === 0;
  }

  replaceEndpoints(before: readonly Endpoint[], after: readonly Endpoint[]): void {
    this.#count(before, -1);
    this.#count(after, 1);
  }

  replaceReports(publicKey: PublicKey, reports: Report[]): void {
    if (reports.length === 0) this.#reports.delete(publicKey);
    else this.#reports.set(publicKey, reports);
  }

  #count(endpoints: readonly Endpoint[], difference: number): void {
    for (const endpoint of endpoints) {
      const count = this.announcers(endpoint) + difference;
      if (count === 0) this.#announced.delete(formatEndpoint(endpoint));
      else this.#announced.set(formatEndpoint(endpoint), count);
    }
  }

  #addOwner(positions: Map<PublicKey, number>, publicKey: PublicKey, position: number): void {
    if (this.#segments.has(publicKey) || this.#peers.has(publicKey)) this.#conflicting.add(publicKey);
    positions.set(publicKey, position);
  }

  /** A node's candidates depend on the nodes that have one of them as their internal IP or ExternalIP. */
  #findSharedAddresses(nodes: readonly ReadyNode[], { own, resolve }: PlanInput): void {
    const [internal, external] = [new Map<string, PublicKey>(), new Map<string, PublicKey>()];
    const check = (owners: ReadonlyMap<string, PublicKey>, publicKey: PublicKey, address?: Address) => {
      const owner = address && owners.get(address.text);
      if (owner !== undefined && owner !== publicKey) this.#conflicting.add(owner).add(publicKey);
    };
    const claim = (owners: Map<string, PublicKey>, publicKey: PublicKey, address: Address) => {
      check(owners, publicKey, address);
      owners.set(address.text, publicKey);
    };
    for (const { publicKey, internalIPs, externalEndpoints } of nodes) {
      for (const { address } of internalIPs) claim(internal, publicKey, address);
      for (const { address } of externalEndpoints) claim(external, publicKey, address);
    }
    for (const { publicKey, endpoints, externalEndpoints } of nodes) {
      for (const endpoint of [...endpoints, ...externalEndpoints]) {
        const addresses = endpoint.kind === "address" ? [endpoint.address] : (resolve(endpoint.name) ?? []);
        for (const address of addresses) check(internal, publicKey, address);
      }
      for (const { endpoint } of this.reportsOf(publicKey)) check(internal, publicKey, endpoint.address);
    }
    for (const { publicKey, endpoint } of own.learned) check(internal, publicKey, endpoint.address);
  }
}

/** Includes the objects that are not ready, because their addresses are blocked. */
function specialRanges(
  { topology, blocked }: Plan,
  { nodes, peers }: Pick<MeshFacts, "nodes" | "peers">,
  { options, own }: PlanInput,
) {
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
