/**
 * Forwards packets hop by hop according to each host's plan. Unlike `src/mesh/trace`, which has only the
 * objects, it knows the real sites and links, so it notices when a plan relies on a wrong annotation.
 */
import { type Address, networkOf, type Prefix } from "../../../src/ip/index.ts";
import type { HostState, LinkRole, Plan, Route } from "../../../src/mesh/index.ts";
import { isStoppedByBarrier, peerFor, selectRoute } from "../../../src/mesh/trace/forwarding.ts";
import type { PublicKey } from "../../../src/wireguard/index.ts";
import {
  type Cluster,
  ciliumIP,
  type Objects,
  planAt,
  type SimulatedHost,
  shareLan,
} from "./generators/clusters.ts";

/** A packet's outcome and the hosts it passed through. */
export interface Trace {
  /**
   * - `delivered`: reached a pod or host, the last of `hops`.
   * - `blocked`: dropped by an unreachable route, the firewall or WireGuard.
   * - `lost`: sent to a next hop that does not exist or cannot be reached.
   * - `peer`: entered the tunnel to an external Peer.
   * - `out`: left the last host unencrypted through its uplink.
   */
  readonly end: "delivered" | "blocked" | "lost" | "peer" | "out" | "loop";
  readonly hops: readonly string[];
  readonly reason: string;
}

/** The link on which a packet arrived, or `none` if the host sent it. */
type Input = LinkRole | "pod" | "none";

/** A planned route, or one that the kernel or the CNI provides. */
interface FibEntry {
  readonly destination: Prefix;
  readonly metric: number;
  readonly to: "route" | "pods" | "lan" | "mesh" | "overlay" | "uplink";
  readonly route?: Route | undefined;
  readonly host?: SimulatedHost | undefined;
}

export class DataPlane {
  readonly plans: ReadonlyMap<string, Plan>;
  /** The hosts to whose pods a CNI has routes, which it derives from the Node objects. */
  readonly routedByCni: readonly SimulatedHost[];
  readonly #cluster: Cluster;

  /** @param planOf replaces the plans, for hosts that have different views of the cluster */
  constructor(
    cluster: Cluster,
    objects: Objects,
    planOf = (host: SimulatedHost) => planAt(host, cluster, objects),
  ) {
    this.#cluster = cluster;
    this.plans = new Map(cluster.hosts.map((host) => [host.name, planOf(host)]));
    this.routedByCni = cluster.hosts.filter(({ name }) => this.hasPods(name, objects));
  }

  /** Sends a packet that comes from a pod, from a tunnel, or from the host itself. */
  send(from: SimulatedHost, source: Address, destination: Address, input: Input = "pod"): Trace {
    return new Packet(this, this.#cluster, source, destination).travel(from, input);
  }

  hostNamed(name: string | undefined): SimulatedHost | undefined {
    return this.#cluster.hosts.find((host) => host.name === name);
  }

  /** Whether the host's Node object exists and still has the pod CIDR that its pods use. */
  hasPods(name: string, { nodes }: Objects): boolean {
    const spec = nodes.find(({ metadata }) => metadata.name === name)?.spec;
    return spec?.podCIDR === this.hostNamed(name)?.podCIDR.text;
  }

  state(host: SimulatedHost): HostState {
    return this.plans.get(host.name)?.state ?? { routes: [], rules: [] };
  }
}

/** More hops than any valid path has, even while nodes disagree about their leaders. */
const MAX_HOPS = 8;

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

  travel(from: SimulatedHost, firstInput: Input): Trace {
    let host = from;
    let input = firstInput;
    while (this.#hops.length < MAX_HOPS) {
      this.#hops.push(host.name);
      const step = this.#step(host, input);
      if ("end" in step) return step;
      host = step.host;
      input = step.input;
    }
    return this.#finish("loop", "too many hops");
  }

  #step(host: SimulatedHost, input: Input): Trace | { host: SimulatedHost; input: Input } {
    const destination = this.#destination;
    if (this.#isOwn(host, destination)) return this.#finish("delivered", "to the host");
    const entry = this.#lookUp(host, this.#source, destination, input);
    if (entry.to === "pods") return this.#finish("delivered", "to a pod");
    if (entry.route?.kind === "unreachable")
      return this.#finish("blocked", `unreachable ${entry.destination.text}`);
    const { firewall } = this.#plane.state(host);
    const nextHop = entry.to === "uplink" ? undefined : (entry.route?.gateway ?? destination);
    if (isStoppedByBarrier(firewall, destination, { link: linkOf(entry, host), nextHop }, input !== "none"))
      return this.#finish("blocked", "the firewall");
    if (entry.to === "uplink") return this.#viaDefaultRoute(host, destination);
    if (entry.to === "overlay" && entry.host !== undefined) return { host: entry.host, input: "tunnel" };
    if (entry.to === "mesh" || entry.route?.link === "mesh") return this.#throughTunnel(host);
    if (entry.to === "lan") return this.#toNeighbour(host, destination);
    const gateway = entry.route?.gateway;
    if (gateway === undefined) return this.#toNeighbour(host, destination);
    return entry.route?.link === "tunnel"
      ? this.#encapsulated(host, gateway)
      : this.#toNeighbour(host, gateway);
  }

  /**
   * WireGuard picks the peer by longest match and needs a path for the outer packet. The receiver then checks
   * the source against its allowed IPs.
   */
  #throughTunnel(host: SimulatedHost): Trace | { host: SimulatedHost; input: Input } {
    const peer = keyFor(this.#plane.state(host), this.#destination);
    if (peer === undefined) return this.#finish("blocked", "no peer has a matching allowed IP");
    const far = this.#cluster.hosts.find(({ publicKey }) => publicKey === peer);
    if (far === undefined) return this.#finish("peer", "an external Peer's tunnel");
    if (!this.#canInitiate(host, far) && !this.#canInitiate(far, host))
      return this.#finish("lost", "no endpoint reaches it");
    if (keyFor(this.#plane.state(far), this.#source) !== host.publicKey) {
      return this.#finish("blocked", `${far.name} does not allow this source from that peer`);
    }
    return { host: far, input: "mesh" };
  }

  /** Whether `from` has an endpoint for `to` that it can reach outside every tunnel. */
  #canInitiate(from: SimulatedHost, to: SimulatedHost): boolean {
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

  /** IPIP or the CNI's overlay, whose outer packets travel between hosts of one site. */
  #encapsulated(host: SimulatedHost, gateway: Address): Trace | { host: SimulatedHost; input: Input } {
    const { compatibility } = this.#cluster.options;
    const neighbours = this.#cluster.hosts.filter((other) => other.site === host.site && other !== host);
    const far = neighbours.find((other) => {
      if (compatibility === "flannel") return other.podCIDR.base.text === gateway.text;
      if (compatibility === "cilium") return ciliumIP(other).text === gateway.text;
      return other.internalIP?.address.text === gateway.text;
    });
    if (far === undefined) return this.#finish("lost", `no host of ${host.site} is ${gateway.text}`);
    const source = host.internalIP?.address ?? this.#source;
    if (compatibility === "none" && !this.#leavesOutside(host, source, gateway)) {
      return this.#finish("lost", `the outer packet to ${gateway.text} is routed into a tunnel or dropped`);
    }
    return { host: far, input: "tunnel" };
  }

  #toNeighbour(host: SimulatedHost, neighbour: Address): Trace | { host: SimulatedHost; input: Input } {
    const far = this.#cluster.hosts.find(
      (other) => other !== host && shareLan(host, other) && other.internalIP?.address.text === neighbour.text,
    );
    if (far === undefined) return this.#finish("lost", `no host on the LAN has ${neighbour.text}`);
    return { host: far, input: "private" };
  }

  /** A site's router reaches all of the site's hosts, on any of its LANs. */
  #viaDefaultRoute(host: SimulatedHost, destination: Address): Trace | { host: SimulatedHost; input: Input } {
    const near = this.#cluster.hosts.find(
      ({ site, internalIP }) => site === host.site && internalIP?.address.text === destination.text,
    );
    return near === undefined
      ? this.#finish("out", "by the default route")
      : { host: near, input: "private" };
  }

  #leavesOutside(host: SimulatedHost, source: Address, destination: Address): boolean {
    const { to } = this.#lookUp(host, source, destination, "none");
    return to === "uplink" || to === "lan";
  }

  #lookUp(host: SimulatedHost, source: Address, destination: Address, input: Input): FibEntry {
    const inputLink = input === "pod" || input === "none" ? undefined : input;
    const found = selectRoute(this.#plane.state(host), this.#baseRoutes(host), {
      source,
      destination,
      inputLink,
    });
    if (found === undefined) return uplinkOf(destination);
    return "to" in found
      ? found
      : { destination: found.destination, metric: found.metric, to: "route", route: found };
  }

  /** The routes that kg does not add: local pods, the LAN, the WireGuard subnet and the CNI's overlay. */
  #baseRoutes(host: SimulatedHost): FibEntry[] {
    const { options, hosts } = this.#cluster;
    const plan = this.#plane.plans.get(host.name);
    const entries: FibEntry[] = [{ destination: host.podCIDR, metric: 0, to: "pods" }];
    if (host.internalIP !== undefined)
      entries.push({ destination: networkOf(host.internalIP), metric: 0, to: "lan" });
    const [meshAddress] = plan?.state.mesh?.addresses ?? [];
    if (meshAddress !== undefined)
      entries.push({ destination: networkOf(meshAddress), metric: 0, to: "mesh" });
    if (options.local) return entries;
    const others = hosts.filter((other) => other.site === host.site && other !== host);
    const ownPods = plan?.topology.ownNode?.podCIDRs[0]?.text;
    // flannel and Cilium also have routes to the pods of other sites, which would leave unencrypted.
    const remote =
      options.compatibility === "none"
        ? []
        : this.#plane.routedByCni.filter(
            (other) => other.site !== host.site && other.podCIDR.text !== ownPods,
          );
    return [
      ...entries,
      ...others.map((other) => carriedByCni(host, other)),
      ...remote.map(({ podCIDR }): FibEntry => ({ destination: podCIDR, metric: 0, to: "uplink" })),
    ];
  }

  #isOwn(host: SimulatedHost, { text }: Address): boolean {
    const tunnel = this.#plane.state(host).mesh?.addresses ?? [];
    const own = [host.publicIP, host.internalIP?.address, ...tunnel.map(({ address }) => address)];
    return own.some((address) => address?.text === text);
  }

  #finish(end: Trace["end"], reason: string): Trace {
    return { end, reason, hops: [...this.#hops] };
  }
}

/** An overlay carries pod traffic within a site. The mesh takes precedence if a host has no internal IP. */
function carriedByCni(host: SimulatedHost, other: SimulatedHost): FibEntry {
  const isSecond = host.internalIP === undefined || other.internalIP === undefined;
  return { destination: other.podCIDR, metric: isSecond ? 1 : 0, to: "overlay", host: other };
}

function uplinkOf(destination: Address): FibEntry {
  return { destination: networkOf({ address: destination, length: 0, text: "" }), metric: 0, to: "uplink" };
}

/** As in most clouds, a host has one physical link, so its LAN is also its uplink. */
function linkOf({ to, route }: FibEntry, { internalIP }: SimulatedHost): LinkRole | undefined {
  if (route !== undefined) return route.link;
  if (to === "lan" || (to === "uplink" && internalIP !== undefined)) return "private";
  return to === "mesh" ? "mesh" : undefined;
}

function keyFor({ mesh }: HostState, address: Address): PublicKey | undefined {
  return peerFor(mesh?.device.peers ?? [], address)?.publicKey;
}
