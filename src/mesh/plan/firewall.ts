/** Plans the contents of the nftables sets. See `SetName` for what each set does. */

import {
  type Address,
  containsPrefix,
  hostPrefix,
  mergePrefixes,
  type Prefix,
  subtractPrefixes,
  textsOf,
} from "../../ip/index.ts";
import type { AccessPlan } from "../access/plan.ts";
import type { Firewall, IpipLink, Route, VxlanLink } from "../host-state.ts";
import { MAIN_TABLE, POLICY_TABLE } from "../names.ts";
import { isEncapsulated, usesIpip } from "../overlay/index.ts";
import type { Steps } from "../steps.ts";
import { type Claim, isSegment } from "../topology/claims.ts";
import { hasTunnels, nearSegments, ownGateway, type Segment } from "../topology/topology.ts";
import type { RoutedHost } from "./address-table.ts";
import type { Barrier } from "./barrier.ts";

export interface FirewallInput extends RoutedHost {
  readonly barrier: Barrier;
  readonly access: AccessPlan;
  readonly tunnel: IpipLink | undefined;
  readonly vxlan?: VxlanLink | undefined;
  /** The other CNI's overlay, in add-on mode. */
  readonly cni?: CniOverlay | undefined;
  readonly probesFromPort?: number | undefined;
}

interface CniOverlay {
  /** The UDP ports of its packets. */
  readonly ports: readonly number[];
  /** The addresses that it may use for the nodes that are not remote. */
  readonly direct: readonly Prefix[];
}

export function* planFirewall(input: FirewallInput): Steps<Firewall> {
  const planner = new FirewallPlanner(input);
  const { cni, vicinity, options, topology, barrier, access } = input;
  const isGateway = ownGateway(topology) !== undefined;
  yield;
  const keepSource = planner.keepSource();
  yield;
  return {
    ...barrier,
    sets: {
      masquerade_from: mergePrefixes([...planner.ownPods(), ...planner.peerPrefixes()]),
      keep_source: mergePrefixes(keepSource),
      location_ips: mergePrefixes(planner.locationIPs()),
      // Includes stale nodes: a location's nodes must reach each other while the API server is down.
      location_nodes: mergePrefixes([...input.vicinity.nearIPs, ...planner.outerAddresses()]),
      ...barrier.sets,
      ...access.sets,
      ...(isGateway && { transit: mergePrefixes(planner.transit()) }),
      ...(cni && {
        via_mesh: mergePrefixes(planner.viaMesh()),
        overlay_direct: mergePrefixes([...cni.direct, ...vicinity.nearIPs, ...(options.overlayAllow ?? [])]),
        leader_gateways: barrier.sets.gateway_hops,
      }),
    },
    ...(access.lists && { access: access.lists }),
    ...(input.vxlan && { guardsVxlan: true }),
    ...(cni && { overlayPorts: [...new Set(cni.ports)].sort((a, b) => a - b) }),
    ...(usesIpip(input.options) && { guardsTunnel: true }),
    ...(!options.routeInternalIP && hasTunnels(topology) && { hidesNodes: true }),
    // The rules for `transit` cover these replies too.
    ...(!isGateway && topology.leader && planner.hasAsymmetricPaths() && { seesHalves: true }),
    ...(input.probesFromPort !== undefined && { probesFromPort: input.probesFromPort }),
  };
}

class FirewallPlanner {
  readonly #input: FirewallInput;
  readonly #routed: ReadonlySet<string>;
  readonly #near: ReadonlySet<Segment>;
  /** The prefixes of this location's live nodes. */
  readonly #liveNear: ReadonlySet<string>;
  /** The internal IPs of the stale nodes that the live topology omits. */
  readonly #stale: ReadonlySet<string>;

  constructor(input: FirewallInput) {
    this.#input = input;
    const main = input.routes.filter(({ table }) => table === MAIN_TABLE);
    this.#routed = new Set(main.map(({ destination }) => destination.text));
    this.#near = new Set(nearSegments(input.topology));
    const liveNear = nearSegments(input.liveTopology).flatMap(({ allowedIPs }) => allowedIPs);
    this.#liveNear = textsOf(liveNear);
    const members = new Set(
      nearSegments(input.liveTopology).flatMap(({ members }) => members.map(({ name }) => name)),
    );
    const stale = input.facts.staleNodes.filter(({ name }) => !members.has(name));
    this.#stale = textsOf(stale.flatMap(({ hosts }) => hosts));
  }

  ownPods(): readonly Prefix[] {
    const { options, vicinity } = this.#input;
    return options.cni ? (vicinity.own?.podCIDRs ?? []) : [];
  }

  locationIPs(): Prefix[] {
    return this.#claimed(
      ({ kind, holder }) => kind === "allowed-location-ip" && holder === this.#input.topology.own,
    );
  }

  /** Skips default routes, which would masquerade everything that the host forwards. */
  peerPrefixes(): Prefix[] {
    const claimed = this.#claimed((claim) => claim.kind === "allowed IP" && claim.prefix.length > 0);
    return this.#withoutLocalNetworks(claimed);
  }

  /**
   * Destinations that see the original source address: the subnet, Services, nodes, pods, Peers and remote
   * allowed-location-ips. The last are masqueraded once, in their own location.
   *
   * Destinations without a mesh route are omitted, such as an internal IP that is also its node's endpoint. A
   * pod's address would travel there unencrypted, and the reply would have no route back.
   */
  keepSource(): Prefix[] {
    const { options, vicinity } = this.#input;
    const near = this.#claimed((claim) => this.#isNear(claim) && this.#liveNear.has(claim.prefix.text));
    return [
      ...this.viaMesh(),
      ...options.serviceCIDRs,
      ...near,
      ...vicinity.nearIPs.filter(({ base }) => this.#acceptsPodSource(base)),
    ];
  }

  /** The subnet, and the routed prefixes of remote nodes and of Peers. */
  viaMesh(): Prefix[] {
    const routed = this.#claimed((claim) => !this.#isNear(claim) && this.#routed.has(claim.prefix.text));
    return [this.#input.options.subnet, ...this.#withoutLocalNetworks(routed)];
  }

  /** Omits this node's pods. Their connections may be translated here, and never pass another gateway's conntrack. */
  transit(): Prefix[] {
    const { topology } = this.#input;
    const others = topology.own?.members.filter((node) => node !== topology.ownNode);
    return (others ?? []).flatMap(({ podCIDRs, hosts }) => [...podCIDRs, ...hosts]);
  }

  /**
   * Whether this host's followers reach some remote node directly, because its internal IP is its endpoint.
   */
  hasAsymmetricPaths(): boolean {
    const { topology, vicinity, claims } = this.#input;
    if ((topology.own?.members.length ?? 0) < 2) return false;
    return claims.some((claim) => {
      const { kind, prefix, holder } = claim;
      const isConfirmed = isSegment(holder) && holder.internalEndpoint === "confirmed";
      const isEndpoint =
        kind === "internal IP" && (isConfirmed || vicinity.endpointAddresses.has(prefix.base.text));
      return isEndpoint && !this.#isNear(claim) && !this.#routed.has(prefix.text);
    });
  }

  /**
   * Whether the addresses of pods and Peers can be sent to a neighbour. A network that needs encapsulation accepts
   * only node addresses. A stale neighbour may have lost its routes, and would answer by its default route, unencrypted.
   */
  #acceptsPodSource(neighbour: Address): boolean {
    const { options, routes, vicinity } = this.#input;
    const { own } = vicinity;
    const needsIpip = own && options.local && usesIpip(options) && isEncapsulated(own, neighbour, options);
    const isFiltered = needsIpip || own?.vxlan.forAll === "active";
    const host = hostPrefix(neighbour).text;
    const isPolicyRoute = ({ table, destination }: Route) =>
      table === POLICY_TABLE && destination.text === host;
    return !this.#stale.has(host) && (!isFiltered || routes.some(isPolicyRoute));
  }

  /**
   * The outer addresses of IPIP packets that may not be internal IPs: this host's, if a router translates its
   * internal IP, and under Cilium those of the neighbours' `cilium_host` links.
   */
  outerAddresses(): Prefix[] {
    const { tunnel, options, facts, vicinity } = this.#input;
    const neighbours = options.compatibility === "cilium" ? facts.nodes.filter(vicinity.isNear) : [];
    const addresses = [tunnel?.local, ...neighbours.map((node) => node.cniCompatibilityIP)];
    return addresses.filter((address) => address !== undefined).map(hostPrefix);
  }

  /**
   * Subtracts this host's local networks from the prefixes that contain them. Hosts on those networks have no
   * route back to a pod, and this host's own packets, especially WireGuard's, must keep their source port.
   * The API server's address is also subtracted from wider prefixes, but is kept if the mesh routes it as an
   * internal IP.
   */
  #withoutLocalNetworks(prefixes: readonly Prefix[]): Prefix[] {
    const { underlay } = this.#input;
    const { local } = underlay;
    return prefixes.flatMap((prefix) => {
      const inside = local.filter((inner) => containsPrefix(prefix, inner));
      return inside.length === 0 || underlay.isApiServer(prefix.text)
        ? [prefix]
        : subtractPrefixes(prefix, inside);
    });
  }

  #isNear({ holder }: Claim): boolean {
    return isSegment(holder) && this.#near.has(holder);
  }

  #claimed(matches: (claim: Claim) => boolean): Prefix[] {
    return this.#input.claims.filter(matches).map(({ prefix }) => prefix);
  }
}
