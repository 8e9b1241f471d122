/**
 * The destinations that this host must reach outside the mesh: tunnel endpoints, the API server, its default
 * gateway and its local networks. A mesh route over one of them would send WireGuard's packets into a tunnel, or
 * stop the agent from learning that the bad prefix was removed. Followers protect their leader's tunnel endpoints
 * too, so that they do not send it traffic that it refuses to route.
 */
import {
  type Address,
  containsAddress,
  containsPrefix,
  hostPrefix,
  indexByPrefix,
  isCatchAll,
  isHostPrefix,
  networkOf,
  overlaps,
  type Prefix,
  type PrefixIndex,
  subtractPrefixes,
  textsOf,
  uniquePrefixes,
} from "../../ip/index.ts";
import { sameEndpoint } from "../../wireguard/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import { type Claimant, isOlder } from "../facts/seniority.ts";
import { type Mode, rulesFor } from "../kilo-compatibility.ts";
import { MAIN_TABLE } from "../names.ts";
import type { ForeignRoute, OwnHost } from "../options.ts";
import { isRelayAddress } from "../topology/relays.ts";
import { hasTunnels, remoteSegments, type Topology } from "../topology/topology.ts";
import { compareWithOwn } from "./foreign-routing.ts";
import { possibleAddresses } from "./underlay-routes.ts";

/** An address or network that must stay outside the mesh, although a routed range may contain it. */
export interface Hole {
  readonly prefix: Prefix;
  readonly description: string;
  /** The Node that announces this endpoint, or `host` for the API server and the gateway. */
  readonly owner?: Claimant | "host" | undefined;
}

/** Half of what a split range may have, which leaves room for the holes that a range cannot do without. */
const MAX_SERVED_PARTS = 256;

interface OwnLocation {
  /** This host's node, even if it is excluded from the mesh. */
  readonly node: NodeFacts | undefined;
  /** See `servedPrefixes`. */
  readonly served: readonly Hole[];
}

export class Underlay {
  readonly #mode: Mode;
  /** Tunnel endpoints, the API server and the default gateway. */
  readonly #protected: PrefixIndex<Hole>;
  readonly #essential: PrefixIndex<Hole>;
  readonly #served: PrefixIndex<Hole>;
  /** The host's networks. `kg plan` does not see the host, but the Node names one of them. */
  readonly #knownNetworks: readonly Prefix[];
  readonly #routed: ReadonlySet<string>;
  readonly #foreignRoutes: readonly ForeignRoute[];
  readonly #servers: readonly Prefix[];
  readonly #links: readonly Prefix[];
  readonly #connected: readonly Prefix[];
  readonly #bypassed: ReadonlySet<string>;
  /** The networks on this host's links, except that of its pods. */
  readonly networks: readonly Prefix[];
  /** The internal IPs, other than the API server's, that this host reaches outside the mesh for now. */
  readonly detoured: readonly Prefix[];
  /** The connected and the routed networks. A wider range takes over none of them, even if it is split. */
  readonly hostNetworks: readonly Prefix[];

  constructor(topology: Topology, own: OwnHost, detoured: readonly Prefix[], { node, served }: OwnLocation) {
    const { apiServer = [], connected = [], apiServerBypassesMesh = false, gateway } = own;
    this.#mode = topology.mode;
    const essential = [
      ...apiServer.map(
        (address) => ({ prefix: hostPrefix(address), description: "the API server", owner: "host" }) as const,
      ),
      ...(gateway
        ? [{ prefix: hostPrefix(gateway), description: "the default gateway", owner: "host" } as const]
        : []),
    ];
    this.#protected = indexByPrefix([...tunnelEndpoints(topology, own), ...essential]);
    this.#essential = indexByPrefix(essential);
    this.#served = indexByPrefix(served);
    this.#servers = apiServer.map(hostPrefix);
    this.detoured = detoured;
    const connectedTexts = textsOf(connected);
    this.#routed = new Set(own.routed?.map(({ text }) => text).filter((text) => !connectedTexts.has(text)));
    this.#foreignRoutes = own.foreign?.routes ?? [];
    this.hostNetworks = uniquePrefixes([...connected, ...(own.routed ?? [])]);
    this.#knownNetworks = own.connected ? this.hostNetworks : (node?.internalIPs ?? []).map(networkOf);
    this.#bypassed = textsOf([...(apiServerBypassesMesh ? this.#servers : []), ...detoured]);
    this.#links = connected;
    // A pod CIDR that was mistakenly set to the LAN contains the node's address or its gateway.
    const isPodNetwork = (network: Prefix) =>
      node?.podCIDRs.some((pods) => containsPrefix(pods, network)) &&
      !node.hosts.some((host) => overlaps(network, host)) &&
      this.#essential.within(network).length === 0;
    this.networks = connected.filter((network) => !isPodNetwork(network));
    this.#connected = hasTunnels(topology) ? [...connected, topology.subnet] : connected;
  }

  /**
   * Explains why the prefix must not get a route, or returns undefined if it may. A more specific local
   * network is safe because it wins the longest match. An equal one conflicts with the kernel's own route.
   */
  conflictWith(prefix: Prefix): string | undefined {
    const holes = this.holesIn(prefix);
    return holes === undefined ? "it is a local network of this host" : describeCapture(holes);
  }

  /** The same check for an allowed-location-ip. */
  conflictWithLocationIP(prefix: Prefix): string | undefined {
    if (rulesFor(this.#mode).protectsUnderlayFromLocationIPs) return this.conflictWith(prefix);
    return describeCapture(this.#captured(prefix, this.#essential));
  }

  /** Whether another program routes exactly this range. A single address of the mesh never gives way. */
  isRoutedNetwork(prefix: Prefix): boolean {
    return !isHostPrefix(prefix) && this.#routed.has(prefix.text);
  }

  /**
   * Whether a route for the range would take over such a network, by its lower metric or by being split. With the
   * same metric the kernel refuses the route, which is reported, and reveals the routes that Kilo left behind.
   */
  takesRoutedNetwork(prefix: Prefix): boolean {
    if (!this.isRoutedNetwork(prefix)) return false;
    const isTie = this.#foreignRoutes.some(
      (route) =>
        route.destination.text === prefix.text && route.table === MAIN_TABLE && compareWithOwn(route) === 0,
    );
    return !isTie || this.conflictWith(prefix) !== undefined;
  }

  /** What a route for the prefix would capture. Undefined if it is a local network itself. */
  holesIn(prefix: Prefix): Hole[] | undefined {
    const isLocal = this.#connected.some(({ text }) => text === prefix.text);
    return isLocal ? undefined : [...this.#captured(prefix, this.#protected), ...this.#servedIn(prefix)];
  }

  /** The same for a node's pod CIDR, which gives way only to the announced endpoints of older nodes. */
  holesInPods(prefix: Prefix, node: Claimant): Hole[] {
    return this.#captured(prefix, this.#protected).filter(
      ({ owner }) => owner === "host" || (owner !== undefined && isOlder(owner, node)),
    );
  }

  /** Whether the address is on one of this host's links. */
  isOnLink(address: Address): boolean {
    return this.#links.some((prefix) => containsAddress(prefix, address));
  }

  /** Whether the host currently bypasses the mesh to reach this address. */
  bypassesMesh({ text }: Prefix): boolean {
    return this.#bypassed.has(text);
  }

  isApiServer(text: string): boolean {
    return this.#servers.some((server) => server.text === text);
  }

  /**
   * Whether the prefix overlaps the API server or a network on one of this host's links, other than the mesh
   * link. This relies only on local state, never on annotations.
   */
  overlapsLocal(prefix: Prefix): boolean {
    const overlapsPrefix = (own: Prefix) => overlaps(own, prefix);
    return this.#servers.some(overlapsPrefix) || this.#links.some(overlapsPrefix);
  }

  /**
   * Whether this node's own pod CIDR contains nothing else that the host needs. Endpoints do not count, or any node
   * could take these pods out of the barrier by announcing one.
   */
  isFreeForPods(prefix: Prefix): boolean {
    const isTaken = this.networks.some((network) => overlaps(network, prefix));
    return prefix.length > 0 && !isTaken && this.#essential.within(prefix).length === 0;
  }

  /** The tunnel endpoints and the API server's addresses inside the prefix. */
  protectedWithin(prefix: Prefix): Prefix[] {
    return this.#protected.within(prefix).map(([address]) => address);
  }

  /** This host's local networks and the API server. */
  get local(): readonly Prefix[] {
    return [...this.#links, ...this.#servers];
  }

  /**
   * This location's prefixes that a route for the range would capture. Empty if they are too many to route the range
   * around them. The range then keeps its one route, because the CNI may have longer routes to them.
   */
  #servedIn(range: Prefix): Hole[] {
    const hasLongerRoute = (prefix: Prefix) =>
      this.#knownNetworks.some((network) => network.length > range.length && containsPrefix(network, prefix));
    const holes = (isCatchAll(range) ? [] : this.#served.within(range)).filter(
      ([prefix]) => !hasLongerRoute(prefix),
    );
    const fits =
      holes.length <= MAX_SERVED_PARTS &&
      subtractPrefixes(
        range,
        holes.map(([prefix]) => prefix),
      ).length <= MAX_SERVED_PARTS;
    return fits ? holes.map(([, hole]) => hole) : [];
  }

  #captured(prefix: Prefix, addresses: PrefixIndex<Hole>): Hole[] {
    const inside = addresses.within(prefix).map(([, value]) => value);
    return inside.filter((hole) => !this.#isConnected(hole.prefix.base, prefix.length));
  }

  #isConnected(address: Address, length: number): boolean {
    return this.#connected.some((prefix) => prefix.length > length && containsAddress(prefix, address));
  }
}

function describeCapture([first]: readonly Hole[]): string | undefined {
  return first && `it contains ${describeHole(first)}`;
}

export function describeHole({ prefix, description }: Hole): string {
  return `${description} (${isHostPrefix(prefix) ? prefix.base.text : prefix.text})`;
}

/**
 * The planned endpoints, plus any other address that the device sends to because a peer has roamed there. The
 * tunnels of standbys need no protection, because `underlayRouting` takes them around the mesh routes.
 */
function tunnelEndpoints(topology: Topology, own: OwnHost): Hole[] {
  const known = plannedEndpoints(topology);
  const texts = new Set(known.map(({ prefix }) => prefix.base.text));
  for (const { ends, leader } of remoteSegments(topology)) {
    for (const end of ends.filter(({ node }) => !topology.leader || node !== leader))
      for (const { text } of possibleAddresses(end, own)) texts.add(text);
  }
  const others = (own.deviceEndpoints ?? []).filter(
    (address) => !texts.has(address.text) && !isRelayAddress(topology.relays, address),
  );
  return [
    ...known,
    ...others.map((address) => ({ prefix: hostPrefix(address), description: "a tunnel endpoint" })),
  ];
}

function plannedEndpoints(topology: Topology): Hole[] {
  const tunnels = [
    ...remoteSegments(topology).map(({ endpoint, leader }) => {
      const owner = sameEndpoint(endpoint, leader.endpoints[0]) ? leader : undefined;
      return { endpoint, owner, name: `Node ${leader.name}` };
    }),
    ...topology.peers.map(({ endpoint, name }) => ({ endpoint, owner: undefined, name: `Peer ${name}` })),
  ];
  return tunnels.flatMap(({ endpoint, name, owner }) => {
    return endpoint === undefined
      ? []
      : [{ prefix: hostPrefix(endpoint.address), description: `the endpoint of ${name}`, owner }];
  });
}
