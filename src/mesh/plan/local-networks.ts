/**
 * Addresses of the mesh that lie inside a network of this host, as when two homes both use 192.168.1.0/24.
 * The mesh's route is the longer match, so the host loses the neighbour that has such an address.
 */
import {
  containsAddress,
  containsPrefix,
  hostPrefix,
  isLocal,
  networkOf,
  overlaps,
  type Prefix,
} from "../../ip/index.ts";
import type { Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import type { OwnHost } from "../options.ts";
import { nodeProblem, type Problem } from "../problems.ts";
import { announcesInternalIP, endpointOwner } from "../topology/endpoints.ts";
import type { CandidateRouting } from "../topology/routes.ts";
import { nearSegments, type Segment, type Topology } from "../topology/topology.ts";
import { type Claim, describeClaim, isSegment, type Ownership } from "./ownership.ts";

export class LocalNetworks {
  readonly #topology: Topology;
  readonly #ownership: Ownership;
  readonly #own: OwnHost;
  readonly #networks: readonly Prefix[];
  readonly #near: ReadonlySet<Segment>;
  /** The internal IPs of remote nodes that get no route, and what this host knows them as. */
  readonly #kept = new Map<Claim, string>();

  constructor(topology: Topology, ownership: Ownership, own: OwnHost) {
    this.#topology = topology;
    this.#ownership = ownership;
    this.#own = own;
    this.#near = new Set(nearSegments(topology));
    const { internalIPs = [], podCIDRs = [] } = topology.ownNode ?? {};
    // `kg plan` does not see the host, but the Node names one of its networks.
    this.#networks = (own.connected ?? internalIPs.map(networkOf)).filter(
      (network) => !isLocal(network.base) && !podCIDRs.some((pods) => containsPrefix(pods, network)),
    );
    for (const address of own.apiServer ?? []) {
      const claim = this.#remoteInternalIP(hostPrefix(address));
      if (claim && this.#networkOf(claim.prefix) && !this.#mayBeApiServer(claim))
        this.#kept.set(claim, "the API server");
    }
    const claim = own.gateway && this.#remoteInternalIP(hostPrefix(own.gateway));
    if (claim && !this.#isEndpoint(claim)) this.#kept.set(claim, "its default gateway");
  }

  /** Removes the routes that would take the default gateway, or the API server on a local network. */
  protect(routing: CandidateRouting): CandidateRouting {
    if (this.#kept.size === 0) return routing;
    const kept = new Set([...this.#kept.keys()].map(({ prefix }) => prefix.text));
    return {
      routes: routing.routes.filter(({ destination }) => !kept.has(destination.text)),
      rules: routing.rules,
    };
  }

  /** @param claims the winning claims, with the parts of split ranges */
  problems(claims: readonly Claim[], routes: readonly Route[]): Problem[] {
    const { hostname, subnet, ownNode } = this.#topology;
    if (ownNode === undefined) return [];
    const messages = [...this.#kept].map(
      ([claim, what]) => `${describeClaim(claim)} is not routed: this host knows that address as ${what}`,
    );
    const local = routes.filter(
      ({ table, destination }) => table === MAIN_TABLE && this.#networkOf(destination),
    );
    const routed = new Set(local.map(({ destination }) => destination.text));
    for (const claim of claims) {
      if (!routed.has(claim.prefix.text) || claim.kind === "tunnel address" || this.#belongsHere(claim))
        continue;
      const network = this.#networkOf(claim.prefix)?.text;
      messages.push(
        `${describeClaim(claim)} is routed through the mesh, although it is in this host's network ${network}`,
      );
    }
    // An internal IP in the subnet is reported as `subnet-overlaps`.
    const isReported = ownNode.hosts.some((host) => overlaps(subnet, host));
    const shared = isReported ? undefined : this.#networks.find((network) => overlaps(network, subnet));
    if (shared)
      messages.push(
        `the subnet of tunnel addresses, ${subnet.text}, overlaps this host's network ${shared.text}`,
      );
    return messages.map((message) => nodeProblem(hostname, "local-network-overlap", message));
  }

  #networkOf(prefix: Prefix): Prefix | undefined {
    return this.#networks.find((network) => containsPrefix(network, prefix));
  }

  #remoteInternalIP(prefix: Prefix): Claim | undefined {
    const claim = this.#ownership.claimOf(prefix);
    const isRemote =
      claim?.kind === "internal IP" && isSegment(claim.holder) && !this.#near.has(claim.holder);
    return isRemote ? claim : undefined;
  }

  #isEndpoint({ holder, prefix }: Claim): boolean {
    return (
      isSegment(holder) && holder.endpoint !== undefined && containsAddress(prefix, holder.endpoint.address)
    );
  }

  /**
   * Whether that node may be the API server. It then replies through the tunnel, and strict reverse path
   * filtering would drop the replies if this host sent directly. A host with a public address of its own is
   * not behind a home router, and its private network is probably the provider's, which that node shares.
   */
  #mayBeApiServer(claim: Claim): boolean {
    const { ownNode } = this.#topology;
    const [endpoint] = ownNode?.endpoints ?? [];
    const isPublicHost =
      ownNode !== undefined &&
      endpoint?.kind === "address" &&
      !announcesInternalIP(endpointOwner(ownNode, endpoint)) &&
      this.#own.addresses?.some(({ text }) => text === endpoint.address.text) === true;
    return isPublicHost || this.#belongsHere(claim);
  }

  /** Whether the address is on this host's network because its owner is. */
  #belongsHere({ kind, holder }: Claim): boolean {
    if (kind === "pod CIDR") return false;
    if (isSegment(holder)) return this.#near.has(holder) || this.#sharesNetwork(holder);
    const { cluster, endpoint } = holder.facts;
    return (
      cluster !== undefined &&
      endpoint?.kind === "address" &&
      this.#networkOf(hostPrefix(endpoint.address)) !== undefined
    );
  }

  #sharesNetwork({ leader, endpoint: planned, ends }: Segment): boolean {
    const { own, ownNode, publishedEndpoints } = this.#topology;
    // A relayed leader does not answer at the address that it announces, so what others see of it counts.
    const isRelayed = ends.some(({ node, relay }) => node === leader && relay !== undefined);
    const endpoint = isRelayed ? publishedEndpoints.get(leader.publicKey) : planned;
    const [announced] = leader.endpoints;
    const used = isRelayed ? endpoint : (endpoint ?? announced);
    if (used?.kind === "address" && this.#networkOf(hostPrefix(used.address))) return true;
    const router = own && publishedEndpoints.get(own.leader.publicKey)?.address;
    if (router !== undefined && router.text === endpoint?.address.text) return true;
    if (leader.location !== ownNode?.location) return false;
    // The default location says nothing. There, a node behind another router is on another network.
    const isBehindRouter = leader.hasForcedEndpoint || announcesInternalIP(endpointOwner(leader, announced));
    return leader.location !== "" || !isBehindRouter;
  }
}
