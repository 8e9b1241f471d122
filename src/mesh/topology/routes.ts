/**
 * Generates the routes and policy rules that Kilo would install. These candidates still contain conflicts and
 * host bits, which `hostRouting` removes. `NextHops` adds routes for the family that Kilo leaves out.
 */
import {
  type Address,
  containsAddress,
  type Family,
  hostPrefix,
  type InterfaceAddress,
  type Prefix,
} from "../../ip/index.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { LinkRole } from "../host-state.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import { memoizeByIdentity } from "../memoize.ts";
import { MAIN_TABLE, POLICY_TABLE } from "../names.ts";
import { internalIPOf, nextHop, type OverlayOptions } from "../overlay/index.ts";
import { type NextHop, NextHops, primaryIP } from "../overlay/next-hops.ts";
import { servingGateway } from "./serving.ts";
import {
  hasTunnels,
  nearSegments,
  ownGateway,
  remoteSegments,
  type Segment,
  type Topology,
} from "./topology.ts";

interface LocationRules extends OverlayOptions {
  /** Whether Kilomesh manages routes inside the location. */
  readonly local: boolean;
}

/** The object that a route's destination belongs to. */
export interface RouteOwner {
  readonly kind: "Node" | "Peer";
  readonly name: string;
}

export interface CandidateRoute {
  readonly destination: InterfaceAddress;
  readonly link: LinkRole;
  readonly gateway?: Address | undefined;
  readonly outerSource?: Address | undefined;
  readonly source?: Address | undefined;
  readonly table: number;
  readonly owner: RouteOwner;
  /** The endpoint of the WireGuard tunnel that carries this route's traffic, if known. */
  readonly tunnelEndpoint?: Address | undefined;
  /** See `PlannedRoute`. Set only if this host's segment has standbys. */
  readonly towards?: Address | undefined;
}

type TunnelDetails = Pick<CandidateRoute, "tunnelEndpoint" | "towards">;

export interface CandidateRule {
  readonly from?: Prefix | undefined;
  readonly to: Prefix;
  readonly inputLink?: "mesh" | undefined;
  readonly table: number;
}

export interface CandidateRouting {
  readonly routes: readonly CandidateRoute[];
  readonly rules: readonly CandidateRule[];
}

/** Empty if this host is excluded from the mesh. */
export function candidateRouting(
  topology: Topology,
  rules: LocationRules,
  nextHops = new NextHops(topology, rules),
): CandidateRouting {
  const { own, ownNode } = topology;
  if (own === undefined || ownNode === undefined) return { routes: [], rules: [] };
  const router = new Router(topology, own, ownNode, rules, nextHops);
  if (topology.leader) router.routeAsLeader();
  else router.routeThroughLeader();
  return router;
}

class Router implements CandidateRouting {
  readonly routes: CandidateRoute[] = [];
  readonly rules: CandidateRule[] = [];
  readonly #topology: Topology;
  readonly #own: Segment;
  readonly #node: ReadyNode;
  readonly #location: LocationRules;
  readonly #nextHops: NextHops;
  readonly #toLeader: Readonly<Record<Family, NextHop | undefined>>;
  readonly #isGateway: boolean;
  readonly #hasTunnels: boolean;

  constructor(
    topology: Topology,
    own: Segment,
    node: ReadyNode,
    location: LocationRules,
    nextHops: NextHops,
  ) {
    this.#topology = topology;
    this.#own = own;
    this.#node = node;
    this.#location = location;
    this.#nextHops = nextHops;
    this.#toLeader = { 4: nextHops.to(own.leader, 4), 6: nextHops.to(own.leader, 6) };
    this.#isGateway = ownGateway(topology) !== undefined;
    this.#hasTunnels = hasTunnels(topology);
  }

  /** A follower or standby sends everything outside its segment to its leader. */
  routeThroughLeader(): void {
    for (const segment of this.#topology.segments) {
      for (const { prefix, owner } of this.#subnetPrefixes(segment)) {
        this.#addThroughLeader(toInterfaceAddress(prefix), owner, segment);
      }
      if (segment === this.#own) continue;
      for (const { prefix, owner } of segmentPrefixes(segment)) {
        this.#addThroughLeader(toInterfaceAddress(prefix), owner, segment);
      }
    }
    this.#addPeers();
    if (this.#location.local) this.#addNeighbours();
    else if (this.#hasTunnels) this.#addOverlayNeighbours();
  }

  /** A leader routes remote segments via their tunnel addresses. */
  routeAsLeader(): void {
    for (const segment of remoteSegments(this.#topology)) {
      // The device has no peer with its own key.
      if (segment.leader.publicKey === this.#node.publicKey) continue;
      const tunnelEndpoint = segment.endpoint?.address;
      const common = { tunnelEndpoint, ...this.#towards(segment) };
      // The link's connected route covers these. With routes of their own, a handover only replaces routes.
      for (const { prefix, owner } of this.#isGateway ? this.#subnetPrefixes(segment) : []) {
        const destination = toInterfaceAddress(prefix);
        this.routes.push({ destination, link: "mesh", table: MAIN_TABLE, owner, ...common });
      }
      for (const { prefix, owner, isInternalIP } of segmentPrefixes(segment)) {
        if (isInternalIP && tunnelEndpoint !== undefined && containsAddress(prefix, tunnelEndpoint)) continue;
        this.#addWireGuardRoute(toInterfaceAddress(prefix), owner, segment.tunnelAddress, common);
      }
    }
    this.#addPeers();
    if (this.#node.internalIPs.length === 0) return;
    if (this.#location.local) this.#addNeighbours();
    else this.#addOverlayNeighbours();
    if (rulesFor(this.#topology.mode).routesLocalTunnelAddresses) this.#addNearTunnelAddresses();
  }

  /** A segment's tunnel address. Gateways also probe the gateways of other segments through their leader. */
  #subnetPrefixes(segment: Segment): Omit<OwnedPrefix, "isInternalIP">[] {
    const probed = this.#isGateway && segment !== this.#own ? segment.gateways : [];
    return [
      { prefix: hostPrefix(segment.tunnelAddress), owner: nodeOwner(segment.leader) },
      ...probed.map(({ node, probeAddress }) => ({
        prefix: hostPrefix(probeAddress),
        owner: nodeOwner(node),
      })),
    ];
  }

  /** External Peers are routed directly to the mesh link of the gateway that serves them. */
  #addPeers(): void {
    for (const { name, facts, allowedIPs, endpoint } of this.#topology.peers) {
      const gateway = servingGateway(this.#own, facts);
      const common = { tunnelEndpoint: endpoint?.address };
      for (const allowedIP of allowedIPs) {
        if (gateway === this.#node) this.#addWireGuardRoute(allowedIP, peerOwner(name), undefined, common);
        else {
          const hop = this.#nextHops.to(gateway, allowedIP.address.family);
          this.#addInLocation(allowedIP, peerOwner(name), hop, common);
        }
      }
    }
  }

  /** Routes the pod CIDRs of neighbours, and also their internal IPs if packets to them are encapsulated. */
  #addNeighbours(): void {
    for (const node of this.#neighbours()) {
      for (const prefix of node.podCIDRs) {
        this.#addInLocation(
          toInterfaceAddress(prefix),
          nodeOwner(node),
          this.#nextHops.to(node, prefix.family),
        );
      }
      for (const { address } of node.internalIPs) {
        const hop = this.#nextHops.to(node, address.family);
        if (hop !== undefined && hop.link !== "private") this.#addEncapsulatedNode(node, address, hop);
      }
    }
  }

  /** With `--local=false`, a gateway only steers traffic from WireGuard into the other CNI's overlay. */
  #addOverlayNeighbours(): void {
    if (this.#location.encapsulate === "never") return;
    for (const node of this.#neighbours()) {
      for (const { address } of node.internalIPs) {
        const gateway = nextHop(node, address.family, this.#location);
        if (gateway === undefined || gateway.text === address.text) continue;
        this.#addPolicyRoute(node, address, { link: "tunnel", gateway }, undefined);
        this.rules.push({ to: hostPrefix(address), inputLink: "mesh", table: POLICY_TABLE });
      }
    }
  }

  /** With `cross`, tunnel addresses in this location are reached over the local network, like their nodes. */
  #addNearTunnelAddresses(): void {
    for (const { leader, tunnelAddress } of this.#nearSegments()) {
      if (leader.internalIPs.length === 0) continue;
      const destination = toInterfaceAddress(hostPrefix(tunnelAddress));
      this.#addInLocation(destination, nodeOwner(leader), this.#nextHops.to(leader, tunnelAddress.family));
    }
  }

  #addEncapsulatedNode(node: ReadyNode, address: Address, hop: NextHop): void {
    const to = hostPrefix(address);
    const from = this.#node.podCIDRs.find((prefix) => prefix.family === address.family);
    this.#addPolicyRoute(node, address, hop, this.#source(address.family));
    if (from !== undefined) this.rules.push({ from, to, table: POLICY_TABLE });
    if (this.#hasTunnels) this.rules.push({ to, inputLink: "mesh", table: POLICY_TABLE });
  }

  #addPolicyRoute(node: ReadyNode, address: Address, hop: NextHop, source: Address | undefined): void {
    const destination = toInterfaceAddress(hostPrefix(address));
    this.routes.push({
      destination,
      ...hop,
      source,
      table: POLICY_TABLE,
      owner: nodeOwner(node),
    });
  }

  #addThroughLeader(destination: InterfaceAddress, owner: RouteOwner, segment: Segment): void {
    const details = { tunnelEndpoint: segment.endpoint?.address, ...this.#towards(segment) };
    this.#addInLocation(destination, owner, this.#toLeader[destination.address.family], details);
  }

  #towards({ tunnelAddress }: Segment): TunnelDetails | undefined {
    return this.#own.gateways.length > 0 ? { towards: tunnelAddress } : undefined;
  }

  /** Skips a route that has no next hop, because no host on the link would answer for it. */
  #addInLocation(
    destination: InterfaceAddress,
    owner: RouteOwner,
    hop: NextHop | undefined,
    details: TunnelDetails = { tunnelEndpoint: undefined },
  ): void {
    if (hop === undefined) return;
    const source = hop.link === "tunnel" ? this.#source(4) : undefined;
    this.routes.push({ destination, ...hop, source, table: MAIN_TABLE, owner, ...details });
  }

  #addWireGuardRoute(
    destination: InterfaceAddress,
    owner: RouteOwner,
    gateway: Address | undefined,
    details: TunnelDetails,
  ): void {
    const { family } = destination.address;
    this.routes.push({
      destination,
      link: "mesh",
      gateway: gateway?.family === family ? gateway : undefined,
      source: this.#source(family),
      table: MAIN_TABLE,
      owner,
      ...details,
    });
  }

  /** The other nodes in this location that have an internal IP. Like Kilo, skips one that has this host's. */
  #neighbours(): ReadyNode[] {
    const ownIP = primaryIP(this.#node)?.text;
    const members = nearSegments(this.#topology).flatMap((segment) => segment.members);
    return members.filter((node) => node.internalIPs.length > 0 && primaryIP(node)?.text !== ownIP);
  }

  #nearSegments(): Segment[] {
    return nearSegments(this.#topology).filter((segment) => segment !== this.#own);
  }

  /** The host's own packets use its internal IP as their source, rather than its tunnel address. */
  #source(family: Family): Address | undefined {
    return internalIPOf(this.#node, family);
  }
}

interface OwnedPrefix {
  readonly prefix: Prefix;
  readonly owner: RouteOwner;
  readonly isInternalIP: boolean;
}

/** A segment's prefixes other than its tunnel address, each with the node that owns it. */
const segmentPrefixes = memoizeByIdentity((segment: Segment): readonly OwnedPrefix[] => {
  const members = segment.members.flatMap((node) => {
    const owner = nodeOwner(node);
    const pods = node.podCIDRs.map((prefix) => ({ prefix, owner, isInternalIP: false }));
    const internal = node.hosts.map((prefix) => ({ prefix, owner, isInternalIP: true }));
    return [...pods, ...internal];
  });
  const owners = locationIPOwners(segment);
  const locationIPs = segment.allowedLocationIPs.map((prefix) => {
    return { prefix, owner: nodeOwner(owners.get(prefix.text) ?? segment.leader), isInternalIP: false };
  });
  return [...members, ...locationIPs];
});

/** Maps the text of each allowed-location-ip to the first member that lists it. */
export function locationIPOwners({ members }: Segment): Map<string, ReadyNode> {
  const owners = new Map<string, ReadyNode>();
  for (const node of members) {
    for (const { text } of node.allowedLocationIPs) if (!owners.has(text)) owners.set(text, node);
  }
  return owners;
}

function nodeOwner({ name }: ReadyNode): RouteOwner {
  return { kind: "Node", name };
}

function peerOwner(name: string): RouteOwner {
  return { kind: "Peer", name };
}

function toInterfaceAddress({ base, length, text }: Prefix): InterfaceAddress {
  return { address: base, length, text };
}
