/**
 * Forwards packets hop by hop through the kernels of a cluster's hosts. Unlike `src/mesh/trace`, which has only the
 * objects, it knows the real sites and links, so it notices when a plan relies on a wrong annotation.
 */
import { type Address, containsAddress, hostPrefix } from "../../../src/ip/index.ts";
import { type HostState, MAIN_TABLE } from "../../../src/mesh/index.ts";
import type { PublicKey } from "../../../src/wireguard/index.ts";
import {
  type Cluster,
  ciliumIP,
  hasUplink,
  type Objects,
  planAt,
  routerOf,
  type SimulatedHost,
  shareLan,
} from "./generators/clusters.ts";
import { bestRoute, type Flow, type Interference, Kernel, type KernelRoute, LINKS } from "./kernel/host.ts";
import type { Packet, Transport } from "./kernel/nftables.ts";

/** A packet's outcome and the hosts it passed through. */
export interface Trace {
  /**
   * - `delivered`: reached a pod or host, the last of `hops`.
   * - `blocked`: dropped by an unreachable route, the firewall or WireGuard.
   * - `lost`: sent to a next hop that does not exist or cannot be reached.
   * - `peer`: entered the tunnel to an external Peer.
   * - `out`: left the last host unencrypted, for a router.
   */
  readonly end: "delivered" | "blocked" | "lost" | "peer" | "out" | "loop";
  readonly hops: readonly string[];
  readonly reason: string;
}

/** The reason of a packet that nftables has dropped. */
export const FIREWALL = "the firewall";

/** Where a packet comes from: a pod, a tunnel, or the host itself. */
export type Origin = "pod" | "mesh" | "host";

export const UDP: Transport = { protocol: "udp", sourcePort: 40_000, port: 9 };

/** A data message starts with its type and three zero bytes. */
export const WIREGUARD: Transport = {
  protocol: "udp",
  sourcePort: 51820,
  port: 51820,
  payload: [4, 0, 0, 0],
};

const VXLAN: Transport = { protocol: "udp", sourcePort: 40_000, port: 8472, payload: [8, 0, 0, 0] };

/** More hops than any valid path has, even while nodes disagree about their leaders. */
const MAX_HOPS = 8;

type End = Omit<Trace, "hops">;

/** The next host, and the link on which the packet arrives there. */
interface Hop {
  readonly kernel: Kernel;
  readonly link: string;
}

export class DataPlane {
  readonly #cluster: Cluster;
  readonly #kernels: readonly Kernel[];

  constructor(
    cluster: Cluster,
    stateOf: (host: SimulatedHost) => HostState,
    interferenceOn: (host: SimulatedHost) => Interference | undefined = () => undefined,
  ) {
    this.#cluster = cluster;
    this.#kernels = cluster.hosts.map((host) => {
      const toHosts = [...this.#siteRoutes(host), ...this.#cniRoutes(host)];
      return new Kernel(host, stateOf(host), cluster.options, toHosts, interferenceOn(host));
    });
  }

  /** @param source undefined lets the host choose one */
  send(
    from: SimulatedHost,
    source: Address | undefined,
    destination: Address,
    origin: Origin = "pod",
    transport = UDP,
  ): Trace {
    const link = { pod: LINKS.pods, mesh: LINKS.mesh, host: undefined }[origin];
    return this.#travel(this.#kernelOf(from), { transport, source, destination }, link);
  }

  #travel(first: Kernel, flow: Flow, firstLink: string | undefined): Trace {
    let [kernel, link] = [first, firstLink];
    let packet = withSource(kernel, flow);
    const hops: string[] = [];
    while (hops.length < MAX_HOPS) {
      hops.push(kernel.host.name);
      const departure = depart(kernel, packet, link);
      if ("end" in departure) return { end: departure.end, reason: departure.reason, hops };
      packet = departure.packet;
      const next = this.#cross(kernel, packet, departure.route);
      if ("end" in next) return { end: next.end, reason: next.reason, hops };
      ({ kernel, link } = next);
    }
    return { end: "loop", reason: "too many hops", hops };
  }

  #cross(from: Kernel, packet: Packet, { link, gateway, host }: KernelRoute): End | Hop {
    if (link === LINKS.pods) return { end: "delivered", reason: "to a pod" };
    if (link === LINKS.mesh) return this.#throughTunnel(from, packet);
    if (host !== undefined) return this.#throughOverlay(from, host);
    const nextHop = gateway ?? packet.destination;
    if (link === from.tunnelLink || link === LINKS.vxlan) return this.#encapsulated(from, nextHop, link);
    if (link === LINKS.uplink) return { end: "out", reason: "through the uplink" };
    // A site's router reaches all of the site's hosts, on any of its LANs.
    const isRouted = nextHop.text === routerOf(from.host).text;
    const kernel = this.#kernels.find(({ host: other }) =>
      isRouted
        ? other.site === from.host.site && other.internalIP?.address.text === packet.destination.text
        : other !== from.host &&
          shareLan(from.host, other) &&
          other.internalIP?.address.text === nextHop.text,
    );
    if (kernel !== undefined) return { kernel, link: LINKS.private };
    if (isRouted) return { end: "out", reason: "through the site's router" };
    return { end: "lost", reason: `no host on the LAN has ${nextHop.text}` };
  }

  /**
   * WireGuard picks the peer by longest match and needs a path for the outer packet. The receiver then checks
   * the source against its allowed IPs.
   */
  #throughTunnel(from: Kernel, { source, destination }: Packet): End | Hop {
    const key = keyFor(from.state, destination);
    if (key === undefined) return { end: "blocked", reason: "no peer has a matching allowed IP" };
    const holders = this.#kernels.filter((other) => other !== from && other.host.publicKey === key);
    if (holders.length === 0) return { end: "peer", reason: "an external Peer's tunnel" };
    const far =
      holders.find((other) => canInitiate(from, other)) ?? holders.find((other) => canInitiate(other, from));
    if (far === undefined) return { end: "lost", reason: "no endpoint reaches it" };
    if (keyFor(far.state, source) === from.host.publicKey) return { kernel: far, link: LINKS.mesh };
    return { end: "blocked", reason: `${far.host.name} does not allow ${source.text} from that peer` };
  }

  /** Another CNI knows no locations, and sends plain VXLAN to the nodes of other sites too. */
  #throughOverlay(from: Kernel, far: SimulatedHost): End | Hop {
    const hop = { kernel: this.#kernelOf(far), link: LINKS.overlay };
    if (far.site === from.host.site) return hop;
    const destination = far.internalIP?.address ?? far.publicIP ?? far.podCIDR.base;
    const { end, reason, hops } = this.#travel(
      from,
      { transport: VXLAN, source: undefined, destination },
      undefined,
    );
    if (end !== "delivered") return { end, reason: `the CNI's packet to ${destination.text}: ${reason}` };
    return hops.at(-1) === far.name ? hop : { end: "lost", reason: "another host has the node's address" };
  }

  /** IPIP, VXLAN or the CNI's overlay, whose outer packets travel between hosts of one site. */
  #encapsulated(from: Kernel, gateway: Address, link: string): End | Hop {
    const { compatibility } = this.#cluster.options;
    const kernel = this.#kernels.find(({ host }) => {
      const own = { flannel: host.podCIDR.base, cilium: ciliumIP(host), none: host.internalIP?.address };
      return host.site === from.host.site && host !== from.host && own[compatibility]?.text === gateway.text;
    });
    if (kernel === undefined) return { end: "lost", reason: `no host of the site is ${gateway.text}` };
    if (compatibility === "none" && !leavesOutside(from, gateway, { protocol: "ipip" }))
      return {
        end: "lost",
        reason: `the outer packet to ${gateway.text} is routed into a tunnel or dropped`,
      };
    return { kernel, link };
  }

  /** A host whose default route leads to the internet still reaches the site's other LANs, through their router. */
  #siteRoutes(from: SimulatedHost): KernelRoute[] {
    if (from.internalIP === undefined || !hasUplink(from)) return [];
    const viaRouter = { table: MAIN_TABLE, metric: 0, link: LINKS.private, gateway: routerOf(from) };
    return this.#cluster.hosts.flatMap((host) =>
      host.internalIP && host.site === from.site && !shareLan(from, host)
        ? { ...viaRouter, destination: hostPrefix(host.internalIP.address) }
        : [],
    );
  }

  /** With `--local=false`, another CNI carries pod traffic within a site. flannel and Cilium also route other sites. */
  #cniRoutes(from: SimulatedHost): KernelRoute[] {
    const { options, hosts } = this.#cluster;
    if (options.local) return [];
    const near = hosts.filter((host) => host !== from && host.site === from.site);
    const remote = hosts.filter((host) => host.site !== from.site && options.compatibility !== "none");
    return [...near, ...remote].map((host) => {
      // The mesh takes precedence if a host has no internal IP.
      const metric = near.includes(host) && !(host.internalIP && from.internalIP) ? 1 : 0;
      return { destination: host.podCIDR, table: MAIN_TABLE, metric, link: LINKS.overlay, host };
    });
  }

  #kernelOf({ name }: SimulatedHost): Kernel {
    const kernel = this.#kernels.find(({ host }) => host.name === name);
    if (kernel === undefined) throw new RangeError(`the cluster has no host ${name}`);
    return kernel;
  }
}

/** Plans every host from the same objects. */
export function planCluster(cluster: Cluster, objects: Objects) {
  const plans = new Map(cluster.hosts.map((host) => [host.name, planAt(host, cluster, objects)]));
  const plane = new DataPlane(cluster, ({ name }) => plans.get(name)?.state ?? { routes: [], rules: [] });
  return { plans, plane };
}

function withSource(kernel: Kernel, flow: Flow): Packet {
  const route = flow.source ? undefined : kernel.route(flow, undefined);
  const source = flow.source ?? route?.source ?? kernel.addressOn(route?.link);
  return { transport: flow.transport, source, destination: flow.destination };
}

/** Routes and filters a packet on one host. @param link undefined for the host's own packets */
function depart(
  kernel: Kernel,
  packet: Packet,
  link: string | undefined,
): End | { readonly packet: Packet; readonly route: KernelRoute } {
  const blocked: End = { end: "blocked", reason: FIREWALL };
  if (kernel.isLocal(packet.destination)) {
    const isAccepted = link === undefined || kernel.filter(["prerouting", "input"], packet, link);
    return isAccepted ? { end: "delivered", reason: "to the host" } : blocked;
  }
  const route = kernel.route(packet, link);
  if (route?.link === undefined) return { end: "blocked", reason: `unreachable ${route?.destination.text}` };
  const hooks = link === undefined ? (["output"] as const) : (["prerouting", "forward"] as const);
  const leaving = kernel.filter([...hooks, "postrouting"], packet, link, route);
  return leaving ? { packet: leaving, route } : blocked;
}

/** Whether `from` has an endpoint for `to` that it can reach outside every tunnel. */
function canInitiate(from: Kernel, to: Kernel): boolean {
  const { publicKey, publicIP, internalIP, site } = to.host;
  const endpoint = from.state.mesh?.device.peers.find((peer) => peer.publicKey === publicKey)?.endpoint;
  if (!from.hasTunnels || !to.hasTunnels || endpoint === undefined) return false;
  const { text } = endpoint.address;
  const isThere = text === publicIP?.text || (text === internalIP?.address.text && from.host.site === site);
  const isListening = endpoint.port === to.state.mesh?.device.listenPort;
  return isThere && isListening && leavesOutside(from, endpoint.address, WIREGUARD);
}

function leavesOutside(kernel: Kernel, destination: Address, transport: Transport): boolean {
  const departure = depart(
    kernel,
    withSource(kernel, { transport, source: undefined, destination }),
    undefined,
  );
  return "route" in departure && [LINKS.uplink, LINKS.private].some((link) => link === departure.route.link);
}

/** The peer that WireGuard sends to for this destination, and the only one that it accepts this source from. */
function keyFor({ mesh }: HostState, address: Address): PublicKey | undefined {
  const routes = (mesh?.device.peers ?? []).flatMap(({ publicKey, allowedIPs }) =>
    allowedIPs
      .filter((destination) => containsAddress(destination, address))
      .map((destination) => ({ destination, table: 0, metric: 0, publicKey })),
  );
  return bestRoute(routes, 0, address)?.publicKey;
}
