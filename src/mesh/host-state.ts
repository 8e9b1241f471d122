/**
 * `HostState` describes both the desired and the observed state of a host, and `diffHost` compares the two.
 *
 * Links are identified by role instead of name or index, so a plan can be computed and printed away from the
 * host. `kg plan -o json` prints these types, so their field names are public.
 */
import type { Address, InterfaceAddress, Prefix } from "../ip/index.ts";
import type { DeviceConfig, DeviceStatus } from "../wireguard/index.ts";
import type { AccessEntry } from "./access/list.ts";
import { UNREACHABLE_METRIC } from "./names.ts";

/**
 * `mesh` is the WireGuard link, `private` the link with the internal IP, and `tunnel` the overlay's link, which
 * is the IPIP link or flannel's. `vxlan` encapsulates what involves IPv6.
 */
export type LinkRole = "mesh" | "private" | "tunnel" | "vxlan";

/** An observed state contains only the entries that Kilomesh owns, recognised by protocol, table or name. */
export interface HostState {
  /**
   * The WireGuard link. Undefined if it does not exist, or in a plan if the node is excluded from the mesh.
   */
  readonly mesh?: MeshLink | undefined;
  /** The IPIP link. Undefined in a plan that uses no IPIP. */
  readonly tunnel?: IpipLink | undefined;
  readonly vxlan?: VxlanLink | undefined;
  /** Absent if there are none. */
  readonly addresses?: readonly HostAddress[] | undefined;
  readonly routes: readonly Route[];
  readonly rules: readonly Rule[];
  /** In an observed state, undefined if the nftables table is missing or its rules were modified. */
  readonly firewall?: Firewall | undefined;
  /** Undefined in a plan without `--cni` or a pod CIDR, and in an observed state without a readable file. */
  readonly cni?: CniState | undefined;
}

export interface LinkState {
  readonly up: boolean;
  readonly mtu: number;
  /** The mesh link has the segment's tunnel address, a gateway's probe address, both, or none. */
  readonly addresses: readonly InterfaceAddress[];
}

export interface MeshLink extends LinkState {
  /** A `DeviceStatus` in an observed state. */
  readonly device: DeviceConfig | DeviceStatus;
}

export interface IpipLink extends LinkState {
  /** The outer address of IPIP packets, normally the internal IP. Undefined if an observed link has none. */
  readonly local: Address | undefined;
}

export type VxlanLink = Pick<LinkState, "up" | "mtu">;

/**
 * An address that Kilomesh adds to a link: a link-local next hop on the private link, or the pods' gateway on the
 * loopback or the VXLAN link.
 */
export interface HostAddress {
  readonly link: "private" | "loopback" | "vxlan";
  readonly address: Address;
}

/** A route is identified by table, destination and metric. Adding one that exists replaces it. */
export interface Route {
  /**
   * Only `unicast` routes have a link or gateway. The high metric of `unreachable` routes makes them a fallback.
   * For an `underlay` route, the driver copies the next hop from the best route that Kilomesh does not own.
   */
  readonly kind: "unicast" | "unreachable" | "underlay";
  readonly destination: Prefix;
  readonly link?: LinkRole | undefined;
  /**
   * With a gateway the route is always onlink. An IPv4 route may have an IPv6 gateway. On the `vxlan` link it is
   * the outer destination, of either family.
   */
  readonly gateway?: Address | undefined;
  /** Only on the `vxlan` link. */
  readonly outerSource?: Address | undefined;
  /** Preferred source address, of the destination's family. */
  readonly source?: Address | undefined;
  readonly table: number;
  /** Lower wins. The driver maps 0 to the kernel's default for the family. */
  readonly metric: number;
  /** Set if the path to the destination's peer is too small for the MTU of the link. */
  readonly mtu?: number | undefined;
}

export function unreachableRoute(destination: Prefix, table: number, metric = UNREACHABLE_METRIC): Route {
  return { kind: "unreachable", destination, table, metric };
}

/** A policy routing rule, identified by all of its fields. */
export interface Rule {
  readonly priority: number;
  readonly from?: Prefix | undefined;
  readonly to?: Prefix | undefined;
  readonly inputLink?: "mesh" | undefined;
  /** The name of any other input link. `lo` selects the packets that this host sends. */
  readonly inputName?: string | undefined;
  /** Matches only UDP packets to this port. Such a rule is for IPv4, and needs no prefix. */
  readonly udpPort?: number | undefined;
  /** Matches only UDP packets that this host sends from this port. */
  readonly sourcePort?: number | undefined;
  readonly table: number;
  /** If the table's best route has a prefix of at most this length, the next rule applies instead. */
  readonly suppressLength?: number | undefined;
}

/** The nftables sets. They hold everything that grows with the mesh, so the number of rules stays fixed. */
export const SET_NAMES = [
  "masquerade_from",
  "keep_source",
  "location_ips",
  "location_nodes",
  "remote_internal",
  "absent_internal",
] as const;

/**
 * - `masquerade_from`: sources that are masqueraded when they leave the mesh (local pods, external Peers).
 * - `keep_source`: destinations that see the original source (pods, nodes, the subnet, Peers, Services).
 * - `location_ips`: this location's allowed-location-ips. Packets to them are masqueraded.
 * - `location_nodes`: this location's nodes, which are never masqueraded towards `location_ips`.
 * - `remote_internal`: destinations that may be reached only through the mesh. These are the subnet, remote pod
 *   CIDRs and internal IPs, and the ranges of Peers and of other locations. It may include `neighbour_pods`, which
 *   have their own rule.
 * - `absent_internal`: the internal IPs and networks among them that the mesh cannot reach now.
 */
export type SetName = (typeof SET_NAMES)[number];

/**
 * The sets that exist only in add-on mode.
 *
 * - `via_mesh`: addresses reached through WireGuard. The CNI must not masquerade connections to or from them.
 * - `overlay_direct`: addresses that may receive the CNI's overlay packets unencrypted.
 * - `leader_gateways`: the next hops that lead into the mesh, through the leader or a standby.
 */
export const ADD_ON_SET_NAMES = ["via_mesh", "overlay_direct", "leader_gateways"] as const;

/**
 * The sets of the barrier, which checks the way of every packet to a mesh address. Only the table of an older agent
 * lacks them.
 *
 * - `gateway_hops`: the next hops through which `remote_internal` may be reached, besides our own links.
 * - `neighbour_pods`: the pods of this location's other nodes, which may be reached only through `neighbour_hops`.
 * - `own_pods`: this node's pods, which may be reached only without a router.
 * - `remote_nodes`: the addresses at which the host may always reach etcd and the API server.
 * - `host_direct`: the parts of `remote_internal` that the host itself may reach outside the mesh.
 * - `trial_new`: internal IPs that are being tried as endpoints, and that the mesh has never reached. The host keeps
 *   its established connections, because they prove that a private network leads there.
 */
export const BARRIER_SET_NAMES = [
  "gateway_hops",
  "neighbour_pods",
  "neighbour_hops",
  "own_pods",
  "remote_nodes",
  "host_direct",
  "trial_new",
] as const;

/**
 * - `metadata`: the link-local and cloud metadata addresses, to which nothing is forwarded from the mesh link.
 * - `limited_sources`: the addresses of Peers that may not reach everything. It exists only if there are any.
 * - `mesh_ranges`: what `mesh` means in an access list. It exists together with `limited_sources`.
 */
const ACCESS_SET_NAMES = ["metadata", "limited_sources", "mesh_ranges"] as const;

/**
 * `transit` exists only on a gateway that has a standby or is one. It holds the pods and internal IPs of the segment's
 * other nodes. Their connections move between gateways, so conntrack must skip the packets that it finds invalid,
 * which kube-proxy would drop.
 */
export const ALL_SET_NAMES = [
  ...SET_NAMES,
  ...ADD_ON_SET_NAMES,
  ...BARRIER_SET_NAMES,
  "transit",
  ...ACCESS_SET_NAMES,
] as const;
export type AnySetName = (typeof ALL_SET_NAMES)[number];

/** The sets that a firewall has, in a fixed order. */
export function setsOf({ sets }: Firewall): (readonly [AnySetName, readonly Prefix[]])[] {
  return ALL_SET_NAMES.flatMap((name) => (sets[name] ? [[name, sets[name]] as const] : []));
}

/** The fields other than `sets` determine the rules. */
export interface Firewall {
  /** Each list is sorted and without overlaps (`mergePrefixes`); both families in one list. */
  readonly sets: Readonly<
    Record<SetName, readonly Prefix[]> & Partial<Record<AnySetName, readonly Prefix[]>>
  >;
  /** Defined exactly if `limited_sources` is. Those of its addresses that are in no list may reach the mesh. */
  readonly access?: readonly AccessList[] | undefined;
  /** The sorted UDP ports of the CNI's overlay. Like the add-on sets, defined exactly in add-on mode. */
  readonly overlayPorts?: readonly number[] | undefined;
  /** The sorted TCP ports of etcd and the API server. Defined exactly if the barrier's sets are. */
  readonly controlPlanePorts?: readonly number[] | undefined;
  /**
   * The barrier allows packets that leave the private link without a next hop of their own family. nftables cannot
   * match the IPv6 next hop of an IPv4 packet, and a bridged packet has none.
   */
  readonly allowsNoNextHop?: true | undefined;
  /** Accept IPIP packets only from `location_nodes`. Otherwise any host could inject packets as a pod. */
  readonly guardsTunnel?: true | undefined;
  /** The same for the packets of the VXLAN link. */
  readonly guardsVxlan?: true | undefined;
  /**
   * Masquerade this location's nodes behind the leader's tunnel address. With `--route-internal-ip=false`,
   * other locations have no route back to their internal IPs.
   */
  readonly hidesNodes?: true | undefined;
  /**
   * This leader sees only one direction of some connections. Its followers send directly to remote leaders
   * whose internal IP is also their endpoint, but the replies come through the mesh. Conntrack must skip
   * these packets, because kube-proxy drops packets that belong to no known connection.
   */
  readonly seesHalves?: true | undefined;
  /** WireGuard's port, while a tunnel is relayed. The agent then probes the direct paths from that port. */
  readonly probesFromPort?: number | undefined;
  /**
   * The link that leads to `remote_internal`, for `kg plan` to print. Undefined if the node is excluded. No rule
   * depends on it, because on a follower that link often carries the default route too.
   */
  readonly remoteInternalLink?: LinkRole | undefined;
  /** The link for IPv6 packets, if it is a different one. */
  readonly remoteInternalLink6?: LinkRole | undefined;
  /** Set on an observed table that an older agent wrote, or that names other links. It must be replaced. */
  readonly outdated?: true | undefined;
  /** Set on an observed table that has no MSS clamp because the kernel rejected it. */
  readonly lacksMssClamp?: true | undefined;
  /** Set on an observed table whose kernel is too old to tell the kind of a link, or that IPsec applies. */
  readonly lacksLinkKinds?: true | undefined;
  /** Set on an observed table whose kernel cannot match the time. Lists that expire then allow nothing. */
  readonly lacksTime?: true | undefined;
}

/** What some addresses of Peers may reach. */
export interface AccessList {
  /** Sorted. No two lists overlap. */
  readonly sources: readonly Prefix[];
  readonly allow: readonly AccessEntry[];
  /** Unix seconds. */
  readonly expiresAt?: number | undefined;
}

/** The variable part of the CNI file: the host-local IPAM ranges and the pod MTU. */
export interface CniState {
  readonly ranges: readonly Prefix[];
  readonly mtu: number;
  /** The MTU of the pod bridge, which the CNI plugin sets only once. Undefined until it creates the bridge. */
  readonly bridgeMtu?: number | undefined;
}
