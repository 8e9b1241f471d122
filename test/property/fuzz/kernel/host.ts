/** The kernel of one simulated host: its links, policy rules, routing tables and netfilter hooks. */
import {
  type Address,
  addressAt,
  containsAddress,
  hostPrefix,
  makePrefix,
  networkOf,
  type Prefix,
} from "../../../../src/ip/index.ts";
import { renderTable } from "../../../../src/linux/firewall/render.ts";
import {
  type Firewall,
  type HostState,
  type LinkRole,
  MAIN_TABLE,
  type MeshOptions,
  type Rule,
} from "../../../../src/mesh/index.ts";
import { defaultGateway, hasUplink, routerOf, type SimulatedHost } from "../generators/clusters.ts";
import { type Hook, type Packet, Ruleset } from "./nftables.ts";

/** The links that have the same name on every host. `overlay` is that of another CNI. */
export const LINKS = {
  mesh: "kilo0",
  private: "lan0",
  vxlan: "kilo-vxlan",
  uplink: "wan0",
  pods: "kube-bridge",
  overlay: "flannel.1",
} as const;

/** What other programs or failures do to a host after its agent has configured it. */
export const INTERFERENCES = [
  "routes deleted",
  "firewall flushed",
  "foreign rule",
  "foreign routes",
  "pod bridge down",
  "mesh link deleted",
] as const;

export type Interference = (typeof INTERFERENCES)[number];

/** As for source routing, it has the LAN and a default route through the site's router. */
const FOREIGN_TABLE = 100;

export interface KernelRoute {
  readonly destination: Prefix;
  readonly table: number;
  readonly metric: number;
  /** Undefined for an `unreachable` route. */
  readonly link: string | undefined;
  readonly gateway?: Address | undefined;
  readonly source?: Address | undefined;
  /** On a route of another CNI, the host to which its overlay leads. */
  readonly host?: SimulatedHost | undefined;
}

/** A packet before it has a route, and perhaps a source. */
export type Flow = Omit<Packet, "source"> & { readonly source: Address | undefined };

/** Each interference needs new kernels, and rendering is the slowest part of making one. */
const rulesets = new WeakMap<Firewall, Ruleset>();

export class Kernel {
  readonly host: SimulatedHost;
  readonly state: HostState;
  readonly #options: MeshOptions;
  readonly #interference: Interference | undefined;
  readonly #rules: readonly Rule[];
  readonly #routes: readonly KernelRoute[];
  readonly #ruleset: Ruleset | undefined;

  /** @param toHosts the routes of the site and of another CNI to other hosts and their pods */
  constructor(
    host: SimulatedHost,
    state: HostState,
    options: MeshOptions,
    toHosts: readonly KernelRoute[],
    interference?: Interference,
  ) {
    this.host = host;
    this.state = state;
    this.#options = options;
    this.#interference = interference;
    const meshNetworks = (state.mesh?.up ? state.mesh.addresses : []).map(networkOf);
    const { routes, rules } = ownRouting(host);
    const foreign = [...routes, ...meshNetworks.map((network) => onLink(LINKS.mesh, network)), ...toHosts];
    this.#rules = [
      ...(interference === "foreign rule" ? [{ priority: 1, table: FOREIGN_TABLE }] : []),
      ...rules,
      ...(interference === "routes deleted" ? [] : state.rules),
    ].sort((a, b) => a.priority - b.priority);
    const planned = (interference === "routes deleted" ? [] : state.routes).flatMap((route) => {
      const { kind, link, ...rest } = route;
      if (kind !== "underlay") return { ...rest, link: link && this.#nameOf(link) };
      const copied = bestRoute(foreign, MAIN_TABLE, route.destination.base);
      return { ...rest, link: copied?.link, gateway: copied?.gateway };
    });
    this.#routes = [...foreign, ...planned].filter(({ link }) => this.#isUp(link));
    const firewall = interference === "firewall flushed" ? undefined : state.firewall;
    const links = { mesh: LINKS.mesh, private: this.#nameOf("private"), tunnel: this.tunnelLink };
    if (firewall && !rulesets.has(firewall))
      rulesets.set(firewall, new Ruleset(renderTable(firewall, links)));
    this.#ruleset = firewall && rulesets.get(firewall);
  }

  get hasTunnels(): boolean {
    return this.state.mesh?.up === true && this.#isUp(LINKS.mesh);
  }

  /** The link of IPIP or flannel. */
  get tunnelLink(): string {
    return this.#options.compatibility === "flannel" ? LINKS.overlay : "kilo-ipip";
  }

  readonly isLocal = ({ text }: Address): boolean =>
    this.host.publicIP?.text === text ||
    this.host.internalIP?.address.text === text ||
    (this.#isUp(LINKS.mesh) &&
      this.state.mesh?.addresses.some(({ address }) => address.text === text) === true);

  /** @param inputLink undefined for the host's own packets */
  route(flow: Flow, inputLink: string | undefined): KernelRoute | undefined {
    const { source, destination, transport } = flow;
    const isUdp = transport.protocol === "udp";
    for (const rule of this.#rules) {
      const input = rule.inputLink ? this.#nameOf(rule.inputLink) : rule.inputName;
      const isSelected =
        (!rule.from || (source !== undefined && containsAddress(rule.from, source))) &&
        (!rule.to || containsAddress(rule.to, destination)) &&
        (!input || input === (inputLink ?? "lo")) &&
        (!rule.udpPort || (isUdp && rule.udpPort === transport.port)) &&
        (!rule.sourcePort || (isUdp && rule.sourcePort === transport.sourcePort && !inputLink));
      const route = isSelected ? this.#lookUp(rule.table, destination) : undefined;
      // An IPv4 lookup that finds an unreachable route fails before the route could be suppressed.
      const isFinal = route?.link === undefined && destination.family === 4;
      if (route && (isFinal || route.destination.length > (rule.suppressLength ?? -1))) return route;
    }
    return undefined;
  }

  /** The address that the kernel chooses as the source on a link. */
  addressOn(link: string | undefined): Address {
    const { publicIP, internalIP, podCIDR } = this.host;
    const inPods = (offset: number) => addressAt(podCIDR, offset) ?? podCIDR.base;
    const own = {
      [LINKS.mesh]: this.state.mesh?.addresses[0]?.address,
      [LINKS.uplink]: publicIP,
      [LINKS.pods]: inPods(1),
      [LINKS.overlay]: inPods(0),
      "kilo-ipip": this.state.tunnel?.addresses[0]?.address,
    }[link ?? ""];
    return own ?? internalIP?.address ?? publicIP ?? inPods(1);
  }

  /** Returns the packet after source NAT, or undefined if a hook drops it. */
  filter(
    hooks: readonly Hook[],
    packet: Packet,
    inputLink: string | undefined,
    route?: KernelRoute,
  ): Packet | undefined {
    const { transport, destination } = packet;
    const { isLocal } = this;
    const nextHop = route?.gateway ?? destination;
    let { source } = packet;
    let isMapped = false;
    const ruleset = this.#ruleset;
    for (const chain of hooks.flatMap((hook) => ruleset?.chainsAt(hook) ?? [])) {
      if (chain.type === "nat" && isMapped) continue;
      const verdict = ruleset?.run(chain, {
        transport,
        source,
        destination,
        inputLink,
        outputLink: route?.link,
        nextHop,
        isLocal,
      });
      if (verdict === "drop") return undefined;
      if (verdict === "masquerade") source = this.addressOn(route?.link);
      isMapped ||= verdict === "masquerade" || verdict === "snat";
    }
    return { transport, source, destination };
  }

  #lookUp(table: number, destination: Address): KernelRoute | undefined {
    // Stands for a route to each single address outside the LAN, which is more specific than any other.
    if (this.#interference === "foreign routes" && table === MAIN_TABLE) {
      const route = bestRoute(this.#routes, FOREIGN_TABLE, destination);
      return route && { ...route, destination: hostPrefix(destination) };
    }
    return bestRoute(this.#routes, table, destination);
  }

  #isUp(link: string | undefined): boolean {
    if (link === LINKS.pods) return this.#interference !== "pod bridge down";
    return link !== LINKS.mesh || this.#interference !== "mesh link deleted";
  }

  #nameOf(role: LinkRole): string | undefined {
    if (role === "private") return this.host.internalIP && LINKS.private;
    return role === "tunnel" ? this.tunnelLink : LINKS[role];
  }
}

/** The routes and rules that a host has without Kilomesh and without a CNI's overlay. */
export function ownRouting(host: SimulatedHost): { routes: KernelRoute[]; rules: Rule[] } {
  const { podCIDR, internalIP, routed = [], foreignRule } = host;
  const everything = makePrefix(podCIDR.base, 0);
  const lan = internalIP ? [onLink(LINKS.private, networkOf(internalIP))] : [];
  const viaRouter = (network: Prefix) => ({
    ...onLink(internalIP ? LINKS.private : LINKS.uplink, network),
    gateway: routerOf(host),
  });
  return {
    routes: [
      onLink(LINKS.pods, podCIDR),
      ...lan,
      ...routed.map(viaRouter),
      {
        ...onLink(hasUplink(host) ? LINKS.uplink : LINKS.private, everything),
        gateway: defaultGateway(host),
      },
      ...[...lan, viaRouter(everything)].map((route) => ({ ...route, table: FOREIGN_TABLE })),
    ],
    rules: [
      ...(foreignRule ? [{ ...foreignRule, table: FOREIGN_TABLE }] : []),
      { priority: 32_766, table: MAIN_TABLE },
    ],
  };
}

function onLink(link: string, destination: Prefix): KernelRoute {
  return { destination, link, table: MAIN_TABLE, metric: 0 };
}

/** The longest prefix, then the lowest metric, then the earliest route. */
export function bestRoute<Route extends Pick<KernelRoute, "destination" | "table" | "metric">>(
  routes: readonly Route[],
  table: number,
  address: Address,
): Route | undefined {
  return routes
    .filter((route) => route.table === table && containsAddress(route.destination, address))
    .sort((a, b) => b.destination.length - a.destination.length || a.metric - b.metric)[0];
}
