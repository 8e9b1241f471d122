/** The plans of all hosts as forwarding tables, and packets that follow them hop by hop, as kernels and WireGuard would. */
import { type Address, containsAddress, networkOf, type Prefix } from "../../../src/ip/index.ts";
import type { HostState, LinkRole, Plan, Route } from "../../../src/mesh/index.ts";
import type { PublicKey } from "../../../src/wireguard/index.ts";
import { type Cluster, ciliumIP, type Objects, onOneWire, type Place, planAt } from "./places.ts";

/** How a packet ended, and the hosts that it passed. */
export interface Journey {
  /**
   * `delivered`: to a pod or host, the last of `hops`. `closed`: an unreachable route, the firewall or WireGuard stopped it. `lost`: nobody
   * answers there. `peer`: it went through a tunnel of an external Peer. `out`: it left the last host by its uplink, in clear.
   */
  readonly end: "delivered" | "closed" | "lost" | "peer" | "out" | "loop";
  readonly hops: readonly string[];
  readonly why: string;
}

/** Where a packet came from on a host. `none`: the host itself made it. */
type Input = LinkRole | "pod" | "none";

/** Out of a look-up: a planned route, or what every kernel and CNI has by itself. */
interface Way {
  readonly prefix: Prefix;
  readonly metric: number;
  readonly to: "route" | "pods" | "wire" | "mesh" | "overlay" | "uplink";
  readonly route?: Route | undefined;
  readonly host?: Place | undefined;
}

export class DataPlane {
  readonly plans: ReadonlyMap<string, Plan>;
  readonly #cluster: Cluster;

  constructor(cluster: Cluster, objects: Objects) {
    this.#cluster = cluster;
    this.plans = new Map(cluster.places.map((place) => [place.name, planAt(place, cluster, objects)]));
  }

  /** Sends a packet from a pod, or from the host itself. */
  send(from: Place, source: Address, destination: Address, input: "pod" | "none" = "pod"): Journey {
    return new Packet(this, this.#cluster, source, destination).travel(from, input);
  }

  placeOf(name: string | undefined): Place | undefined {
    return this.#cluster.places.find((place) => place.name === name);
  }

  /** Whether a host has pods at all: its Node object still says what its CNI was told. */
  hasPods(name: string, { nodes }: Objects): boolean {
    const spec = nodes.find(({ metadata }) => metadata.name === name)?.spec;
    return spec?.podCIDR === this.placeOf(name)?.podCIDR.text;
  }

  state(place: Place): HostState {
    return this.plans.get(place.name)?.state ?? { routes: [], rules: [] };
  }
}

/** More hops than any way through the mesh has: to the own leader, its tunnel, and from there. */
const MOST_HOPS = 8;

class Packet {
  readonly #plane: DataPlane;
  readonly #cluster: Cluster;
  readonly #source: Address;
  readonly #destination: Address;
  readonly #hops: string[] = [];

  constructor(plane: DataPlane, cluster: Cluster, source: Address, destination: Address) {
    this.#plane = plane;
    this.#cluster = cluster;
    this.#source = source;
    this.#destination = destination;
  }

  travel(from: Place, firstInput: Input): Journey {
    let host = from;
    let input = firstInput;
    while (this.#hops.length < MOST_HOPS) {
      this.#hops.push(host.name);
      const step = this.#step(host, input);
      if ("end" in step) return step;
      host = step.host;
      input = step.input;
    }
    return this.#ends("loop", "too many hops");
  }

  #step(host: Place, input: Input): Journey | { host: Place; input: Input } {
    const destination = this.#destination;
    if (this.#isOwn(host, destination)) return this.#ends("delivered", "to the host");
    const way = this.#lookUp(host, this.#source, destination, input);
    if (way.to === "pods") return this.#ends("delivered", "to a pod");
    if (way.route?.kind === "unreachable") return this.#ends("closed", `unreachable ${way.prefix.text}`);
    if (input !== "none" && this.#isGuarded(host, linkOf(way, host)))
      return this.#ends("closed", "the firewall");
    if (way.to === "uplink") return this.#byDefault(host, destination);
    if (way.to === "overlay" && way.host !== undefined) return { host: way.host, input: "tunnel" };
    if (way.to === "mesh" || way.route?.link === "mesh") return this.#throughTunnel(host);
    if (way.to === "wire") return this.#onTheWire(host, destination);
    const gateway = way.route?.gateway;
    if (gateway === undefined) return this.#onTheWire(host, destination);
    return way.route?.link === "tunnel" ? this.#encapsulated(host, gateway) : this.#onTheWire(host, gateway);
  }

  /** WireGuard: the peer by the longest match, a way for the outer packet, and the far side's own opinion of the source. */
  #throughTunnel(host: Place): Journey | { host: Place; input: Input } {
    const peer = holderOf(this.#plane.state(host), this.#destination);
    if (peer === undefined) return this.#ends("closed", "no peer holds it");
    const far = this.#cluster.places.find(({ publicKey }) => publicKey === peer);
    if (far === undefined) return this.#ends("peer", "an external Peer's tunnel");
    if (!this.#canCall(host, far) && !this.#canCall(far, host))
      return this.#ends("lost", "no endpoint reaches it");
    if (holderOf(this.#plane.state(far), this.#source) !== host.publicKey) {
      return this.#ends("closed", `${far.name} does not take this source from there`);
    }
    return { host: far, input: "mesh" };
  }

  /** Whether the outer packets of one host reach another, outside every tunnel. */
  #canCall(from: Place, to: Place): boolean {
    const peer = this.#plane
      .state(from)
      .mesh?.device.peers.find(({ publicKey }) => publicKey === to.publicKey);
    const endpoint = peer?.endpoint;
    const port = this.#plane.state(to).mesh?.device.listenPort;
    const source = from.publicIP ?? from.internalIP?.address;
    if (endpoint === undefined || endpoint.port !== port || source === undefined) return false;
    const isThere =
      endpoint.address.text === to.publicIP?.text ||
      (endpoint.address.text === to.internalIP?.address.text && from.site === to.site);
    return isThere && this.#leavesOutside(from, source, endpoint.address);
  }

  /** IPIP, or the CNI's own overlay: the outer packet goes from host to host of one site. */
  #encapsulated(host: Place, gateway: Address): Journey | { host: Place; input: Input } {
    const { compatibility } = this.#cluster.options;
    const neighbours = this.#cluster.places.filter((other) => other.site === host.site && other !== host);
    const far = neighbours.find((other) => {
      if (compatibility === "flannel") return other.podCIDR.base.text === gateway.text;
      if (compatibility === "cilium") return ciliumIP(other).text === gateway.text;
      return other.internalIP?.address.text === gateway.text;
    });
    if (far === undefined) return this.#ends("lost", `no host of ${host.site} is ${gateway.text}`);
    const source = host.internalIP?.address ?? this.#source;
    if (compatibility === "none" && !this.#leavesOutside(host, source, gateway)) {
      return this.#ends("lost", `the outer packet to ${gateway.text} does not leave by the wire`);
    }
    return { host: far, input: "tunnel" };
  }

  #onTheWire(host: Place, neighbour: Address): Journey | { host: Place; input: Input } {
    const far = this.#cluster.places.find(
      (other) =>
        other !== host && onOneWire(host, other) && other.internalIP?.address.text === neighbour.text,
    );
    if (far === undefined) return this.#ends("lost", `nobody on the wire is ${neighbour.text}`);
    return { host: far, input: "private" };
  }

  /** A site's own router knows the site's hosts, whatever wire they are on. */
  #byDefault(host: Place, destination: Address): Journey | { host: Place; input: Input } {
    const near = this.#cluster.places.find(
      ({ site, internalIP }) => site === host.site && internalIP?.address.text === destination.text,
    );
    return near === undefined ? this.#ends("out", "by the default route") : { host: near, input: "private" };
  }

  #leavesOutside(host: Place, source: Address, destination: Address): boolean {
    const { to } = this.#lookUp(host, source, destination, "none");
    return to === "uplink" || to === "wire";
  }

  #lookUp(host: Place, source: Address, destination: Address, input: Input): Way {
    const { rules, routes } = this.#plane.state(host);
    const inOrder = [...rules].sort((a, b) => a.priority - b.priority);
    for (const { from, to, inputLink, table } of inOrder) {
      const meant =
        (from === undefined || containsAddress(from, source)) &&
        (to === undefined || containsAddress(to, destination)) &&
        (inputLink === undefined || inputLink === input);
      const way = meant ? longest(waysOf(routes, table), destination) : undefined;
      if (way !== undefined) return way;
    }
    return longest([...this.#kernelWays(host), ...waysOf(routes, 254)], destination) ?? uplinkOf(destination);
  }

  /** What stands on a host without kg: own pods, the wire, the mesh link's own network, and what a CNI overlay carries. */
  #kernelWays(host: Place): Way[] {
    const { options, places } = this.#cluster;
    const plan = this.#plane.plans.get(host.name);
    const ways: Way[] = [{ prefix: host.podCIDR, metric: 0, to: "pods" }];
    if (host.internalIP !== undefined)
      ways.push({ prefix: networkOf(host.internalIP), metric: 0, to: "wire" });
    const [meshAddress] = plan?.state.mesh?.addresses ?? [];
    if (meshAddress !== undefined) ways.push({ prefix: networkOf(meshAddress), metric: 0, to: "mesh" });
    if (options.local) return ways;
    const others = places.filter((other) => other.site === host.site && other !== host);
    return [...ways, ...others.map((other) => carriedByCni(host, other))];
  }

  #isGuarded(host: Place, link: LinkRole | undefined): boolean {
    const { firewall } = this.#plane.state(host);
    if (firewall?.remoteInternalLink === undefined) return false;
    const { remote_internal, absent_internal } = firewall.sets;
    const closed =
      link === firewall.remoteInternalLink ? absent_internal : [...remote_internal, ...absent_internal];
    return closed.some((prefix) => containsAddress(prefix, this.#destination));
  }

  #isOwn(host: Place, { text }: Address): boolean {
    const tunnel = this.#plane.state(host).mesh?.addresses ?? [];
    const own = [host.publicIP, host.internalIP?.address, ...tunnel.map(({ address }) => address)];
    return own.some((address) => address?.text === text);
  }

  #ends(end: Journey["end"], why: string): Journey {
    return { end, why, hops: [...this.#hops] };
  }
}

/** An overlay carries the pods of its site. Where hosts have no common network, the mesh is in its place first. */
function carriedByCni(host: Place, other: Place): Way {
  const isSecond = host.internalIP === undefined || other.internalIP === undefined;
  return { prefix: other.podCIDR, metric: isSecond ? 1 : 0, to: "overlay", host: other };
}

function waysOf(routes: readonly Route[], table: number): Way[] {
  const inTable = routes.filter((route) => route.table === table);
  return inTable.map((route) => ({ prefix: route.destination, metric: route.metric, to: "route", route }));
}

/** The narrowest, then of the lowest metric, then the one that stood first. */
function longest(ways: readonly Way[], destination: Address): Way | undefined {
  const matching = ways.filter(({ prefix }) => containsAddress(prefix, destination));
  const [best] = matching.sort((a, b) => b.prefix.length - a.prefix.length || a.metric - b.metric);
  return best;
}

function uplinkOf(destination: Address): Way {
  return { prefix: networkOf({ address: destination, length: 0, text: "" }), metric: 0, to: "uplink" };
}

/** A machine has one link, as most have in clouds: the wire of its site is its uplink too. */
function linkOf({ to, route }: Way, { internalIP }: Place): LinkRole | undefined {
  if (route !== undefined) return route.link;
  if (to === "wire" || (to === "uplink" && internalIP !== undefined)) return "private";
  return to === "mesh" ? "mesh" : undefined;
}

function holderOf({ mesh }: HostState, address: Address): PublicKey | undefined {
  let best: { length: number; key: PublicKey } | undefined;
  for (const { publicKey, allowedIPs } of mesh?.device.peers ?? []) {
    for (const prefix of allowedIPs) {
      if (!containsAddress(prefix, address) || (best !== undefined && best.length >= prefix.length)) continue;
      best = { length: prefix.length, key: publicKey };
    }
  }
  return best?.key;
}
