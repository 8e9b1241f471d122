/** Scenario: what a lab is made of, as a short typed description. `makeBlueprint` turns one into namespaces and links. */

export interface Scenario {
  /** What it is called in reports. */
  readonly name: string;
  /** Where there are several: each has a control plane of its own, and hosts say to which they belong. @default one, of all hosts */
  readonly clusters?: readonly ClusterSpec[] | undefined;
  /** LANs with the hosts in them: clouds, data centres, homes. */
  readonly places?: readonly Place[] | undefined;
  /** Hosts that are attached to the internet only. */
  readonly hosts?: readonly HostSpec[] | undefined;
}

/** One of several clusters. */
export interface ClusterSpec {
  readonly name: string;
  /** Flags of its agents. */
  readonly kg: readonly string[];
}

/** A LAN: a bridge in a router's namespace. Without `nat` the router has no uplink, and only hosts with a public address reach the internet. */
export interface Place {
  readonly name: string;
  /** IPv4 prefix of the LAN, /16 to /27, e.g. `10.1.0.0/24`. The router is its first address; hosts count from the eleventh. */
  readonly lan: string;
  readonly nat?: Nat | undefined;
  /** Region label of the nodes here; `null` for none. @default the name of the place */
  readonly location?: string | null | undefined;
  readonly hosts: readonly HostSpec[];
}

/** How a place's router hides its LAN: stateful, nothing comes in unasked but what `forwards` and `oneToOne` name. */
export interface Nat {
  /** Public IPv4 address of the router. */
  readonly address: string;
  /** How it maps and filters UDP. @default "port-restricted" */
  readonly kind?: NatKind | undefined;
  /** UDP ports of the public address that lead to a host of the place. */
  readonly forwards?: readonly { readonly port: number; readonly host: string }[] | undefined;
  /** Further public addresses, each of which stands for one host in both directions (as clouds do). */
  readonly oneToOne?: readonly { readonly address: string; readonly host: string }[] | undefined;
  /** MTU of the uplink in bytes. @default 1500 */
  readonly mtu?: number | undefined;
}

/**
 * Kinds of NAT, by their usual names and in the terms of RFC 4787:
 * - `full-cone`: a port inside is one port outside for all destinations, and everybody may send to it (endpoint-independent mapping and filtering)
 * - `address-restricted`: the same mapping; who may send are the addresses that it sent to (address-dependent filtering)
 * - `port-restricted`: a flow keeps its source port where that is free; who may send are the addresses and ports that it sent to
 *   (address- and port-dependent filtering). The usual home router, as Linux does it: of two hosts with the same port one gets another port
 * - `symmetric`: another port for every destination, and the same filtering (address- and port-dependent mapping). Hole punching fails
 */
export type NatKind = (typeof NAT_KINDS)[number];

export const NAT_KINDS = ["full-cone", "address-restricted", "port-restricted", "symmetric"] as const;

export interface HostSpec {
  /** At most 15 characters, the most that a link's name may have. */
  readonly name: string;
  /** Public IPv4 address, on the host's own uplink. */
  readonly public?: string | undefined;
  /**
   * Public IPv6 address: on the host's own uplink, or behind the router of a place with NAT, which lets nothing in unasked but translates nothing.
   * IPv6 is off on all routers of a scenario that has none.
   */
  readonly public6?: string | undefined;
  /** Address in the LAN of its place. @default the next free one from the eleventh */
  readonly private?: string | undefined;
  /** MTU of the host's links in bytes. @default 1500 */
  readonly mtu?: number | undefined;
  /** What the host is. None: a plain machine. */
  readonly role?: HostRole | undefined;
  /** Name of the cluster that it has its role in. @default the only one */
  readonly cluster?: string | undefined;
}

export type HostRole = NodeRole | PeerRole | ControlPlaneRole;

/** A Kubernetes node: gets a Node object and runs `kg`. */
export interface NodeRole {
  readonly kind: "node";
  readonly podCIDR: string;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}

/** An external peer: gets a Peer object without endpoint, and runs `wireguard-go` with what `kg plan --peer` prints. */
export interface PeerRole {
  readonly kind: "peer";
  /** The first one, without its length, is the peer's own address in the mesh. */
  readonly allowedIPs: readonly string[];
  /** Seconds. @default 0, off */
  readonly persistentKeepalive?: number | undefined;
}

/** Runs the API server. One in a cluster at the most; needs a public address. */
export interface ControlPlaneRole {
  readonly kind: "control-plane";
}
