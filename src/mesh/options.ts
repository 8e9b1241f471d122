/** The inputs of the planner. */
import type { Detour } from "../health/index.ts";
import type { Address, Family, InterfaceAddress, Prefix } from "../ip/index.ts";
import type { PublicKey, SecretKey, SocketEndpoint } from "../wireguard/index.ts";
import type { PeerAccess } from "./access/list.ts";
import type { BlockList } from "./blocked/list.ts";
import type { ReleaseRequest } from "./blocked/release-requests.ts";
import type { Granularity } from "./facts/annotations.ts";
import type { LearnedEndpoint } from "./facts/discovered-endpoints.ts";
import type { MeshInput } from "./facts/mesh.ts";
import type { Rule } from "./host-state.ts";
import type { Problem } from "./problems.ts";

export type Encapsulation = "never" | "crosssubnet" | "always";
/** The CNI whose overlay carries packets inside a location. With `none`, Kilomesh routes them itself. */
export type Compatibility = "none" | "flannel" | "cilium";

/** The agent's flags. `subnet`, `granularity` and `topologyLabel` must be the same on all agents. */
export interface MeshOptions {
  /** The pool of tunnel addresses. */
  readonly subnet: Prefix;
  readonly granularity: Granularity;
  /** When to encapsulate packets inside a location. */
  readonly encapsulate: Encapsulation;
  readonly compatibility: Compatibility;
  /** Addresses outside the cluster to which that CNI may send its overlay packets unencrypted. */
  readonly overlayAllow?: readonly Prefix[] | undefined;
  /** Whether to manage routes inside this location. */
  readonly local: boolean;
  /** The Node label that holds the location. */
  readonly topologyLabel: string;
  /** The port of the endpoint that this host announces. */
  readonly port: number;
  /** Additional destinations that are not masqueraded. */
  readonly serviceCIDRs: readonly Prefix[];
  /** Whether to write the CNI file and masquerade local pods. */
  readonly cni: boolean;
  /** Whether to route the internal IPs of other locations through the mesh. A mixed mesh always does. */
  readonly routeInternalIP: boolean;
  /** Whether other locations' allowed-location-ips are blocked while the mesh cannot reach them. @default true */
  readonly blockLocationIPs?: boolean | undefined;
  /** @default "any" */
  readonly peerAccess?: PeerAccess | undefined;
}

/** What the agent observes on its host. `kg plan` omits most of it. */
export interface OwnHost {
  readonly publicKey?: PublicKey | undefined;
  readonly privateKey?: SecretKey | undefined;
  /** The MTU of the mesh link and of pods, unless `pathMtus` lowers it. */
  readonly mtu: number;
  /** The route to each of these endpoints, in order. Without it, all peers get `mtu`. */
  readonly pathMtus?: ((addresses: readonly Address[]) => readonly (PathMtu | undefined)[]) | undefined;
  /** The MTUs that the agent found for tunnels with a small path, by allowed IP. */
  readonly discoveredMtus?: ReadonlyMap<string, number> | undefined;
  /** The MTUs of the pod bridge and of its smallest port, which is infinite without pods. */
  readonly podBridge?: { readonly mtu: number; readonly smallestPort: number } | undefined;
  /**
   * The addresses that the device currently sends to, including those that have not completed a handshake.
   */
  readonly deviceEndpoints?: readonly Address[] | undefined;
  readonly learned: readonly LearnedEndpoint[];
  /** `--prioritise-private-addresses`: try the internal IPs of other nodes before their ExternalIPs. */
  readonly prefersPrivate?: boolean | undefined;
  /** Which endpoints of the remote leaders have answered or failed. Undefined outside an agent. */
  readonly endpointProgress?: ReadonlyMap<PublicKey, EndpointProgress> | undefined;
  /**
   * The addresses on this host's links, except those that Kilomesh manages. Routes may use only these as
   * their source. Undefined if unknown.
   */
  readonly addresses?: readonly Address[] | undefined;
  /** The address and MTU of the link that connects this host to its location. */
  readonly location?: { readonly address: Address; readonly mtu: number } | undefined;
  /** The networks on this host's links, except those that Kilomesh or the CNI manages. */
  readonly connected?: readonly Prefix[] | undefined;
  /**
   * The networks that other programs route for all of this host's packets, in the main table or in one that is
   * consulted before it. Default routes do not count, and neither do routes over the links of Kilomesh or the CNI.
   */
  readonly routed?: readonly Prefix[] | undefined;
  readonly foreign?: ForeignRouting | undefined;
  /** All links of this host. Undefined if unknown. */
  readonly links?: readonly HostLink[] | undefined;
  /** The family of the default route, which is preferred for DNS endpoints. Defaults to 4. */
  readonly family?: Family | undefined;
  /** The next hop of the default route, which no mesh route may capture. */
  readonly gateway?: Address | undefined;
  /** The API server's addresses, which no Peer's route may capture. */
  readonly apiServer?: readonly Address[] | undefined;
  /** The ports on which it may listen. */
  readonly apiServerPorts?: readonly number[] | undefined;
  /** Whether traffic to the API server currently bypasses the mesh. See `shouldBypassMesh`. */
  readonly apiServerBypassesMesh?: boolean | undefined;
  /** Where a proxy on this host may be reaching the API server. Only their routes follow the API server's. */
  readonly proxiedApiServers?: readonly Address[] | undefined;
  /** By the name of a stale node. */
  readonly detours?: ReadonlyMap<string, Detour> | undefined;
  /** The gateways of this location that have lost their state, and would forward unencrypted. */
  readonly lostGateways?: readonly string[] | undefined;
  /** Problems that the agent found while it observed this host. */
  readonly problems?: readonly Problem[] | undefined;
  readonly unavailable?: Unavailable | undefined;
}

/** The routes and policy rules of other programs, and the kernel's own. */
export interface ForeignRouting {
  readonly routes: readonly ForeignRoute[];
  /** In the order in which the kernel evaluates them. Only rules that look up a table. */
  readonly rules: readonly ForeignRule[];
}

export interface ForeignRoute {
  readonly destination: Prefix;
  readonly table: number;
  /** As `ip route` shows it. */
  readonly metric: number;
  /** Undefined for a route that forwards nothing, such as `blackhole` or `throw`. */
  readonly link: string | undefined;
}

export interface ForeignRule extends Omit<Rule, "udpPort" | "sourcePort"> {
  readonly family: Family;
  /** The first selector that `Rule` cannot express, as `ip rule` names it, such as `fwmark`. */
  readonly otherSelector?: string | undefined;
}

export interface PathMtu {
  readonly link: string;
  /** The smaller of the link's MTU and the route's own. */
  readonly mtu: number;
  /** Whether a route to that destination states an MTU. DHCP clients copy the link's to the default route. */
  readonly isExplicit?: boolean | undefined;
}

/** Why the host refused the VXLAN link, a `HostAddress` on either link, IPv6 routes or IPv6 forwarding. */
export type Unavailable = Readonly<
  Partial<Record<"vxlan" | "private" | "loopback" | "routes" | "forwarding", string>>
>;

export interface HostLink {
  readonly name: string;
  /** Such as `veth`. */
  readonly kind?: string | undefined;
  readonly up: boolean;
  readonly mtu: number;
  readonly addresses: readonly InterfaceAddress[];
  /** The UDP destination port of a VXLAN or Geneve link. */
  readonly port?: number | undefined;
}

/** What the agent has found out about one tunnel. */
export interface EndpointProgress {
  /** The leader's resolved endpoint annotation in the previous plan. If it changes, the progress is void. */
  readonly announced: SocketEndpoint | undefined;
  /** Where the last authenticated packet that took a direct path came from. */
  readonly answered: SocketEndpoint | undefined;
  /** The relay address that the tunnel uses instead of its candidates. */
  readonly relay?: SocketEndpoint | undefined;
  /** Whether a packet has arrived within the lifetime of a session. */
  readonly isRecent: boolean;
  /** Whether the tunnel is waiting for an answer, because it is new or has stopped working. */
  readonly isSearching: boolean;
  /** The endpoints to skip for now, as text. */
  readonly skipped: ReadonlySet<string>;
}

export interface PlanInput extends MeshInput {
  /** The block list after the previous plan, and the current requests to release ranges from it. */
  readonly blocked?: { readonly list: BlockList; readonly requests: readonly ReleaseRequest[] } | undefined;
  readonly options: MeshOptions;
  readonly own: OwnHost;
  /** Gateway claims that this agent made or received directly. The Nodes may not show them yet. */
  readonly claims?: ReadonlyMap<string, number> | undefined;
  /** When the API server last responded, in Unix seconds. Only selects the route to it. @default now */
  readonly apiServerLastContact?: number | undefined;
  readonly resolve: Resolve;
}

/** Returns the last known addresses of a DNS name, best first. Undefined or empty if it does not resolve. */
export type Resolve = (name: string) => readonly Address[] | undefined;
