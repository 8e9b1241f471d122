/** The description of a lab: its sites, NATs, hosts and clusters. `makeBlueprint` turns it into a network. */

export interface Scenario {
  /** Shown in reports. */
  readonly name: string;
  /** Each has its own control plane, and hosts select one by name. @default one cluster with all hosts */
  readonly clusters?: readonly ClusterSpec[] | undefined;
  /** The sites: clouds, data centres, homes. */
  readonly places?: readonly SiteSpec[] | undefined;
  /** Hosts that are attached to the internet only. */
  readonly hosts?: readonly HostSpec[] | undefined;
}

export interface ClusterSpec {
  readonly name: string;
  /** Flags for the cluster's agents. */
  readonly kg: readonly string[];
}

/**
 * A LAN, implemented as a bridge in a router's namespace. Without `nat` the router has no uplink, so only
 * hosts with a public address reach the internet.
 */
export interface SiteSpec {
  readonly name: string;
  /** IPv4 prefix from /16 to /27. The router has the first address, and hosts start at the eleventh. */
  readonly lan?: string | undefined;
  /**
   * IPv6 prefix from /48 to /112, beside or instead of `lan`, and numbered in the same way. With `nat`, a
   * public prefix is routed without translation through a stateful firewall.
   */
  readonly lan6?: string | undefined;
  readonly nat?: Nat | undefined;
  /** The region label of the site's nodes, or `null` for no label. @default the site's name */
  readonly location?: string | null | undefined;
  readonly hosts: readonly HostSpec[];
}

/** A stateful NAT on a site's router. It drops unsolicited packets, except for `forwards` and `oneToOne`. */
export interface Nat {
  /** Public IPv4 address of the router. */
  readonly address: string;
  /** How it maps and filters UDP. @default "port-restricted" */
  readonly kind?: NatKind | undefined;
  /** UDP ports of the public address that are forwarded to a host of the site. */
  readonly forwards?: readonly { readonly port: number; readonly host: string }[] | undefined;
  /** Additional public addresses, each mapped to one host in both directions, as cloud providers do. */
  readonly oneToOne?: readonly { readonly address: string; readonly host: string }[] | undefined;
  /** MTU of the uplink in bytes. @default 1500 */
  readonly mtu?: number | undefined;
}

/**
 * NAT behaviours, with their terms from RFC 4787:
 * - `full-cone`: endpoint-independent mapping and filtering.
 * - `address-restricted`: endpoint-independent mapping and address-dependent filtering.
 * - `port-restricted`: address- and port-dependent filtering. This is the typical Linux home router: a flow
 *   keeps its source port unless another host already uses it.
 * - `symmetric`: address- and port-dependent mapping and filtering. Hole punching fails.
 */
export type NatKind = (typeof NAT_KINDS)[number];

export const NAT_KINDS = ["full-cone", "address-restricted", "port-restricted", "symmetric"] as const;

export interface HostSpec {
  /** At most 15 characters, because it is also used as a link name. */
  readonly name: string;
  /** Public IPv4 address, on the host's own uplink. */
  readonly public?: string | undefined;
  /**
   * Public IPv6 address. In a site with NAT it is routed without translation through a stateful firewall;
   * elsewhere it is on the host's own uplink.
   */
  readonly public6?: string | undefined;
  /** LAN address. @default the next free address, starting at the eleventh */
  readonly private?: string | undefined;
  /** Address in the site's `lan6`. @default the next free address, starting at the eleventh */
  readonly private6?: string | undefined;
  /** MTU of the host's links in bytes. @default 1500 */
  readonly mtu?: number | undefined;
  /** A host without a role is not part of the mesh. */
  readonly role?: HostRole | undefined;
  /** The cluster that `role` refers to. @default the only cluster */
  readonly cluster?: string | undefined;
}

export type HostRole = NodeRole | PeerRole | ControlPlaneRole;

/** The name by which scenarios refer to the lab's own `kg`, as opposed to other agent programs. */
export const OWN_AGENT = "kilomesh";

/** A Kubernetes node: gets a Node object and runs `kg`. */
export interface NodeRole {
  readonly kind: "node";
  readonly podCIDR: string;
  /** The pod CIDR of the other family, on a dual-stack node. */
  readonly secondaryPodCIDR?: string | undefined;
  /** The Node's ExternalIP, such as its address on a 1:1 NAT. @default the host's public address */
  readonly externalIP?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}

/** A Node's `spec.podCIDRs`. */
export function podCIDRsOf({ podCIDR, secondaryPodCIDR }: NodeRole): string[] {
  return secondaryPodCIDR === undefined ? [podCIDR] : [podCIDR, secondaryPodCIDR];
}

/** An address family, as Kubernetes spells it. */
export type FamilyName = "IPv4" | "IPv6";

/** @param text an address or a prefix */
export function familyOf(text: string): FamilyName {
  return text.includes(":") ? "IPv6" : "IPv4";
}

/** An external peer. It has a Peer object without an endpoint, and is configured by `kg plan --peer`. */
export interface PeerRole {
  readonly kind: "peer";
  /** The first prefix of each family has the peer's own address in the mesh. */
  readonly allowedIPs: readonly string[];
  /** Seconds. @default 0, off */
  readonly persistentKeepalive?: number | undefined;
}

/** Runs the API server. It needs a public address, and a cluster has at most one. */
export interface ControlPlaneRole {
  readonly kind: "control-plane";
}

/** All hosts of a scenario, starting with those in sites. */
export function scenarioHosts({ places = [], hosts = [] }: Scenario): HostSpec[] {
  return [...places.flatMap((site) => site.hosts), ...hosts];
}
