/**
 * Names and numbers stored on hosts and in the cluster. Cleanup and upgrades rely on them, so never change
 * them.
 */

/** Marks the routes and rules that Kilomesh owns. No known registry assigns this protocol number. */
export const ROUTE_PROTOCOL = 171;

export const MAIN_TABLE = 254;

/** The kernel's table for the host's own addresses. */
export const LOCAL_TABLE = 255;

/** Kilo's table for encapsulated internal IPs. It also holds `unreachable` routes that apply only to pods. */
export const POLICY_TABLE = 1107;

/** Routes that apply only to Cilium's tunnel packets, which a rule selects by their UDP port. */
export const OVERLAY_TABLE = 1108;

/** The one route that sends a gateway's packets from its probe address into its own tunnels. */
export const PROBE_TABLE = 1109;

/** Routes that apply only to WireGuard's own packets, to and from standbys and relayed gateways. */
export const UNDERLAY_TABLE = 1110;

/**
 * Evaluated before the main table (32766) and after the low numbers that administrators usually choose. The rules
 * move ahead of a foreign one only if it diverts mesh traffic.
 */
export const RULE_PRIORITY = 11070;

/**
 * Higher than any metric that a DHCP client or routing daemon uses, so `unreachable` routes are a fallback.
 */
export const UNREACHABLE_METRIC = 4_000_000_000;

/** The `unreachable` routes of the block list have a metric of their own, by which a new agent finds them. */
export const BLOCKED_METRIC = UNREACHABLE_METRIC + 1;

/** The metric of the routes by which a new agent recognises stale leaders. See `staleMarks`. */
export const STALE_METRIC = UNREACHABLE_METRIC + 2;

/** The IPIP link. Kilo uses `tunl0`, but that link is shared with other software and cannot be deleted. */
export const IPIP_LINK = "kilo-ipip";

/** The link for `--vxlan`, and for what IPIP cannot carry: IPv6 packets, and all packets on an IPv6 network. */
export const VXLAN_LINK = "kilo-vxlan";

/** The same name as in Kilo, so that pods stay connected when kg replaces Kilo's agent. */
export const POD_BRIDGE = "kube-bridge";

/** The kinds of link by which another VPN is recognised. */
export const VPN_KINDS: readonly string[] = ["wireguard", "tun", "xfrm", "vti", "vti6", "ovpn", "ovpn-dco"];

/** The registered port of VXLAN-GPE. */
export const VXLAN_PORT = 4790;

/** The default port of failover messages. Standbys also probe it with TCP, on which nothing listens. */
export const FAILOVER_PORT = 1108;

/** Where an agent receives probes of direct paths. It is never on the wire: nftables swaps it with WireGuard's port. */
export const DIRECT_PROBE_PORT = 1109;

/** fe80::6b67:0:0/96, with "kg" in ASCII. A node's link-local next hop ends in its IPv4 internal IP. */
export const LINK_LOCAL_PREFIX = 0xfe80_0000_0000_0000_0000_6b67_0000_0000n;

/** nftables table (family inet). */
export const NFT_TABLE = "kilomesh";

/**
 * An agent locks its mesh link by binding an abstract Unix socket with this prefix plus the link's name. `ss`
 * and /proc/net/unix show the leading NUL as `@`.
 */
export const AGENT_SOCKET = "kilomesh/agent/";

export const ANNOTATION_PREFIX = "kilo.squat.ai/";
/** Identifies a node that runs a Kilomesh agent. */
export const AGENT_ANNOTATION = "kilomesh.io/agent";

/**
 * Labels on the Peers that ClusterMesh writes. The first two let it adopt kilo-clustermesh-operator's Peers.
 */
export const CLUSTERMESH_LABELS = {
  /** Name of the ClusterMesh. */
  mesh: "kilo-clustermesh.io/mesh",
  /** Name of the cluster that the Peer represents. */
  source: "kilo-clustermesh.io/source-cluster",
  /** UID of the ClusterMesh. A controller never changes or deletes a Peer that has another owner. */
  owner: "kilomesh.io/owner",
} as const;

/** The ConfigMap that lists the prefixes a cluster accepts from other clusters, and its default namespace. */
export const ACCEPT_CONFIG_MAP = "clustermesh-accept";
export const ACCEPT_NAMESPACE = "kube-system";

/** The Lease that elects the one agent that writes Events. */
export const EVENTS_LEASE_NAMESPACE = "kube-system";
export const EVENTS_LEASE = "kilomesh-events";

/** The source component of Events. A newly elected writer finds existing Events by it. */
export const EVENTS_COMPONENT = "kilomesh";
