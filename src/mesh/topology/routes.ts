/**
 * Renders claims as routes and policy rules, in the way that Kilo does. `hostRouting` then removes those that would
 * harm this host. `NextHops` adds routes for the family that Kilo leaves out.
 */
import { type Address, containsAddress, type Family, hostPrefix, type Prefix } from "../../ip/index.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { LinkRole } from "../host-state.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import { MAIN_TABLE, POLICY_TABLE } from "../names.ts";
import { internalIPOf, nextHop, type OverlayOptions } from "../overlay/index.ts";
import { type NextHop, NextHops, primaryIP } from "../overlay/next-hops.ts";
import { type Claim, type Holder, probeClaims, type RouteOwner } from "./claims.ts";
import { compareNames } from "./order.ts";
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

/** The winning claims of a segment or Peer. */
type HeldBy = (holder: Holder) => readonly Claim[];

export interface CandidateRoute {
  readonly destination: Prefix;
  readonly link: LinkRole;
  readonly gateway?: Address | undefined;
  readonly outerSource?: Address | undefined;
  readonly source?: Address | undefined;
  readonly table: number;
  readonly owner: RouteOwner;
  /** Undefined on a policy route. Those stay inside the location, so other locations may reuse their addresses. */
  readonly claim?: Claim | undefined;
  /** The endpoint of the WireGuard tunnel that carries this route's traffic, if known. */
  readonly tunnelEndpoint?: Address | undefined;
  /** See `PlannedRoute`. Set only if this host's segment has standbys. */
  readonly towards?: Address | undefined;
}

type Hop = Pick<CandidateRoute, "link" | "gateway" | "outerSource">;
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
  heldBy: HeldBy,
  rules: LocationRules,
  nextHops = new NextHops(topology, rules),
): CandidateRouting {
  const { own, ownNode } = topology;
  if (own === undefined || ownNode === undefined) return { routes: [], rules: [] };
  const router = new Router(topology, heldBy, own, ownNode, rules, nextHops);
  if (topology.leader) router.routeAsLeader();
  else router.routeThroughLeader();
  return router;
}

class Router implements CandidateRouting {
  readonly routes: CandidateRoute[] = [];
  readonly rules: CandidateRule[] = [];
  readonly #topology: Topology;
  readonly #heldBy: HeldBy;
  readonly #own: Segment;
  readonly #node: ReadyNode;
  readonly #location: LocationRules;
  readonly #nextHops: NextHops;
  readonly #toLeader: Readonly<Record<Family, NextHop | undefined>>;
  readonly #isGateway: boolean;
  readonly #hasTunnels: boolean;

  constructor(
    topology: Topology,
    heldBy: HeldBy,
    own: Segment,
    node: ReadyNode,
    location: LocationRules,
    nextHops: NextHops,
  ) {
    this.#topology = topology;
    this.#heldBy = heldBy;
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
      const details = this.#detailsOf(segment);
      for (const claim of [...this.#subnetClaims(segment), ...this.#claimsBehind(segment)])
        this.#addInLocation(claim, this.#toLeader[claim.prefix.family], details);
    }
    this.#addPeers();
    if (this.#location.local) this.#addNeighbours();
    else if (this.#hasTunnels) this.#addOverlayNeighbours();
  }

  /** A leader routes remote segments via their tunnel addresses. */
  routeAsLeader(): void {
    for (const segment of remoteSegments(this.#topology)) {
      // A remote leader with a duplicate of this node's key cannot be a WireGuard peer, so it gets no routes.
      if (segment.leader.publicKey === this.#node.publicKey) continue;
      const details = this.#detailsOf(segment);
      // The link's connected route covers these. With routes of their own, a handover only replaces routes.
      for (const claim of this.#isGateway ? this.#subnetClaims(segment) : [])
        this.#add(claim, { link: "mesh" }, undefined, details);
      const { tunnelEndpoint } = details;
      for (const claim of this.#claimsBehind(segment)) {
        if (claim.kind === "internal IP" && tunnelEndpoint && containsAddress(claim.prefix, tunnelEndpoint))
          continue;
        this.#addWireGuardRoute(claim, segment.tunnelAddress, details);
      }
    }
    this.#addPeers();
    if (this.#node.internalIPs.length === 0) return;
    if (this.#location.local) this.#addNeighbours();
    else this.#addOverlayNeighbours();
    if (rulesFor(this.#topology.mode).routesLocalTunnelAddresses) this.#addNearTunnelAddresses();
  }

  /** A segment's tunnel address. Gateways also probe the gateways of other segments through their leader. */
  #subnetClaims(segment: Segment): Claim[] {
    const probed = this.#isGateway && segment !== this.#own ? probeClaims(segment) : [];
    return [...this.#heldBy(segment).filter(isTunnelAddress), ...probed];
  }

  /** What is reached through another segment's tunnel address. */
  #claimsBehind(segment: Segment): Claim[] {
    return segment === this.#own ? [] : this.#claimsOf(segment).filter((claim) => !isTunnelAddress(claim));
  }

  /** In the order in which `kg plan` prints their routes: by node name, with the allowed-location-ips last. */
  #claimsOf(segment: Segment): Claim[] {
    const isRange = ({ kind }: Claim) => Number(kind === "allowed-location-ip");
    return this.#heldBy(segment).toSorted(
      (a, b) => isRange(a) - isRange(b) || compareNames(a.owner, b.owner),
    );
  }

  /** External Peers are routed directly to the mesh link of the gateway that serves them. */
  #addPeers(): void {
    for (const peer of this.#topology.peers) {
      const gateway = servingGateway(this.#own, peer.facts);
      const details = { tunnelEndpoint: peer.endpoint?.address };
      for (const claim of this.#heldBy(peer)) {
        if (gateway === this.#node) this.#addWireGuardRoute(claim, undefined, details);
        else this.#addInLocation(claim, this.#nextHops.to(gateway, claim.prefix.family), details);
      }
    }
  }

  /** Routes the pod CIDRs of neighbours, and also their internal IPs if packets to them are encapsulated. */
  #addNeighbours(): void {
    const neighbours = new Map(this.#neighbours().map((node) => [node.name, node]));
    for (const claim of nearSegments(this.#topology).flatMap((segment) => this.#claimsOf(segment))) {
      const node = claim.kind === "pod CIDR" ? neighbours.get(claim.owner.name) : undefined;
      if (node !== undefined) this.#addInLocation(claim, this.#nextHops.to(node, claim.prefix.family));
    }
    for (const node of neighbours.values()) {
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
    for (const segment of nearSegments(this.#topology)) {
      if (segment === this.#own || segment.leader.internalIPs.length === 0) continue;
      for (const claim of this.#heldBy(segment).filter(isTunnelAddress))
        this.#addInLocation(claim, this.#nextHops.to(segment.leader, claim.prefix.family));
    }
  }

  #addEncapsulatedNode(node: ReadyNode, address: Address, hop: NextHop): void {
    const to = hostPrefix(address);
    const from = this.#node.podCIDRs.find((prefix) => prefix.family === address.family);
    this.#addPolicyRoute(node, address, hop, this.#source(address.family));
    if (from !== undefined) this.rules.push({ from, to, table: POLICY_TABLE });
    if (this.#hasTunnels) this.rules.push({ to, inputLink: "mesh", table: POLICY_TABLE });
  }

  #addPolicyRoute({ name }: ReadyNode, address: Address, hop: NextHop, source: Address | undefined): void {
    const owner = { kind: "Node", name } as const;
    this.routes.push({ destination: hostPrefix(address), ...hop, source, table: POLICY_TABLE, owner });
  }

  #detailsOf({ endpoint, tunnelAddress }: Segment): TunnelDetails {
    const towards = this.#own.gateways.length > 0 ? tunnelAddress : undefined;
    return { tunnelEndpoint: endpoint?.address, towards };
  }

  /** Skips a route that has no next hop, because no host on the link would answer for it. */
  #addInLocation(claim: Claim, hop: NextHop | undefined, details: TunnelDetails = {}): void {
    if (hop !== undefined)
      this.#add(claim, hop, hop.link === "tunnel" ? this.#source(4) : undefined, details);
  }

  #addWireGuardRoute(claim: Claim, nextHop: Address | undefined, details: TunnelDetails): void {
    const { family } = claim.prefix;
    const gateway = nextHop?.family === family ? nextHop : undefined;
    this.#add(claim, { link: "mesh", gateway }, this.#source(family), details);
  }

  #add(
    claim: Claim,
    { link, gateway, outerSource }: Hop,
    source: Address | undefined,
    { tunnelEndpoint, towards }: TunnelDetails,
  ): void {
    const { prefix: destination, owner } = claim;
    const table = MAIN_TABLE;
    this.routes.push({
      destination,
      link,
      gateway,
      outerSource,
      source,
      table,
      owner,
      claim,
      tunnelEndpoint,
      towards,
    });
  }

  /** The other nodes in this location that have an internal IP. Like Kilo, skips one that has this host's. */
  #neighbours(): ReadyNode[] {
    const ownIP = primaryIP(this.#node)?.text;
    const members = nearSegments(this.#topology).flatMap((segment) => segment.members);
    return members.filter((node) => node.internalIPs.length > 0 && primaryIP(node)?.text !== ownIP);
  }

  /** The host's own packets use its internal IP as their source, rather than its tunnel address. */
  #source(family: Family): Address | undefined {
    return internalIPOf(this.#node, family);
  }
}

function isTunnelAddress({ kind }: Claim): boolean {
  return kind === "tunnel address";
}
