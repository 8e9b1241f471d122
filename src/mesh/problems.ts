/** Problems found while planning. Logs, Events, metrics and `kg plan` all use the same reason codes. */
import { printable, unicodeEscape } from "../text/index.ts";
import { groupBy } from "./group-by.ts";

/** The meaning and the consequence of each reason. The codes are public: alerts and docs refer to them. */
export const PROBLEM_REASONS = {
  "access-list-invalid":
    "The access list or expiry of a Peer or joined cluster is invalid, or two lists apply to one address. It may reach nothing.",
  "address-ignored": "An annotation contains an address that other hosts cannot reach. It is ignored.",
  "address-in-subnet": "A node's internal IP or pod CIDR overlaps the subnet of tunnel addresses.",
  "annotation-invalid": "An annotation cannot be parsed. It is ignored.",
  "annotation-suspicious": "A location or leader value is probably mistyped. It is used as written.",
  "annotation-unknown":
    "An annotation or label resembles one that the mesh reads, or has its prefix. It is ignored.",
  "block-list-file":
    "The file with the block list cannot be read or written. Ranges of deleted Nodes may be unblocked after a reboot.",
  "block-list-full":
    "The block list is full, and its oldest ranges were unblocked. Traffic to them leaves unencrypted.",
  "clock-ahead":
    "A node's clock is at least 60 s ahead of this host's, or this host's clock is that far ahead of most nodes.",
  "clock-behind":
    "A node's clock is at least 60 s behind this host's, or this host's clock is that far behind most nodes.",
  "cni-address-unroutable":
    "Cilium sends a node's tunnel packets to an address that the mesh cannot route. They are dropped, so pods cannot reach that node's pods.",
  "cni-compatibility-unset":
    "This host has a link of flannel or Cilium, but the agent runs without --compatibility. Traffic between locations may be unencrypted.",
  "cni-file-shadowed":
    "Another network's CNI file sorts before the agent's, and the container runtime uses it. New pods are not in the mesh.",
  "cni-link-missing":
    "The link of the CNI named by --compatibility is missing, down or has no address. Routes that need it are left out.",
  "cni-mtu-too-large": "The CNI's packets do not fit into WireGuard, so large ones are fragmented.",
  "cni-unsupported":
    "The CNI uses a backend or an IPAM mode that add-on mode does not support. Traffic may be lost or unencrypted.",
  "default-route-refused":
    "A prefix of length 0 gets no route or firewall entry, because it would capture WireGuard's own packets.",
  "duplicate-key":
    "Two Nodes or Peers have the same public key. The newer one is reported, and gets no tunnel that the older one needs.",
  "duplicate-prefix":
    "Two Nodes or Peers claim the same prefix, or a newcomer claims a part of an older one. Only one of them gets it.",
  "duplicate-tunnel-address":
    "A leader announces the tunnel address of an older one. It gets another address.",
  "endpoint-hidden":
    "A node behind NAT announces a private endpoint, and no other node has discovered its public one yet.",
  "endpoint-shared": "Two nodes announce the same endpoint, so only one of them can be reached.",
  "expiry-unsupported":
    "This host cannot end access at a given time. Peers that expire may reach nothing through it.",
  "foreign-route":
    "Another program's route on this host overrides the mesh's route to a node or its pods. That traffic does not take the mesh, and is normally dropped.",
  "foreign-rule":
    "Another program's policy rule on this host takes mesh traffic away from the main table, and the agent cannot bypass it. That traffic is dropped, unless another VPN carries it to a node.",
  "gateway-is-own":
    "A route is skipped because its gateway is an address of this host. Check for a duplicate internal IP or an overlap with the subnet.",
  "gateway-lost-state":
    "A gateway of this location has closed its WireGuard port, as after a reboot. Traffic through it is dropped until it is back.",
  "granularity-differs": "A node announces a different granularity than this host uses.",
  "granularity-left-out":
    "A node announces granularity location in a mesh that uses cross. It is excluded until that changes.",
  "host-bits-masked": "A prefix has host bits set. They are cleared.",
  "host-left-out": "This host is excluded from the mesh. The message gives the cause.",
  "internal-cidr-unmatched":
    "No private address of this host is in --internal-cidr. The node has no internal IP, and reaches all others through WireGuard.",
  "internal-ip-unassigned":
    "This host's internal IP is not assigned to any of its interfaces. Routes are installed without a source address.",
  "host-unknown": "No Node object has this host's name. The host is excluded from the mesh.",
  "ipv6-unavailable":
    "This host refuses the VXLAN link, an IPv6 address or IPv6 forwarding. Pod traffic that needs it may be lost.",
  "kilo-running": "A Kilo agent runs on this host beside this agent. They undo each other's changes.",
  "kilo-state-kept":
    "Something that Kilo left on this host could not be removed. Nodes that join later may be cut off or masqueraded.",
  "leader-false-counts":
    "The leader annotation is false, but Kilo agents in the mesh treat any value as true. Remove the annotation.",
  "local-network-overlap":
    "An address of the mesh lies inside a network of the reported node, which cannot reach both users of that address.",
  "location-ip-over-underlay":
    "An allowed-location-ip covers a tunnel endpoint, the API server, the gateway, a local network or an address of this location. That part gets no route.",
  "location-ip-left-out":
    "An allowed-location-ip is an address of the mesh or part of a pod CIDR, or another location or a Peer has it. It is ignored.",
  "mss-clamp-unsupported":
    "This host cannot clamp the TCP MSS. Connections over a small path hang if ICMP errors are dropped.",
  "name-unresolved":
    "The DNS name of an endpoint does not resolve. The other side has to initiate the handshake.",
  "node-late":
    "A node has not checked in for 60 seconds, but answers probes. It stays in the mesh for up to 10 minutes, and follows no changes.",
  "node-stale":
    "A node has not checked in for 60 seconds. It is excluded from the mesh, but keeps its way to the API server.",
  "node-without-endpoint": "A node has no usable endpoint. It is excluded from the mesh.",
  "node-without-key": "A node has no usable WireGuard key. It is excluded from the mesh.",
  "node-without-pod-cidr": "A node has no pod CIDR (spec.podCIDR) yet. It is excluded from the mesh.",
  "option-refused": "An option is not supported while Kilo agents are in the mesh. It is ignored.",
  "peer-expired": "A Peer's access has expired. It is excluded from the mesh, but keeps its address.",
  "peer-invalid":
    "A field of a Peer cannot be parsed. The field is ignored, except that an invalid preshared key excludes the Peer.",
  "peer-not-accepted":
    "A Peer from another cluster has a prefix that this cluster does not accept from that cluster. The prefix is ignored.",
  "peer-overlaps-mesh": "A Peer's allowed IPs overlap addresses of the mesh.",
  "peer-over-underlay":
    "A Peer's allowed IP covers a tunnel endpoint, the API server, the gateway, a local network or an address of this location. That part gets no route.",
  "peer-too-large":
    "A Peer has too many allowed IPs. The excess ones are neither routed nor blocked, so traffic to them leaves unencrypted.",
  "peer-without-allowed-ips": "A Peer has no usable allowed IP. It is excluded from the mesh.",
  "peer-without-family":
    "A Peer has no allowed IP in an address family of the pods, so it cannot reach them in that family.",
  "peer-without-key": "A Peer has no usable public key. It is excluded from the mesh.",
  "pod-cidr-invalid": "A node's pod CIDR cannot be parsed. It is ignored.",
  "pod-cidr-unrouted":
    "Pods of one address family may not reach other nodes, because of an agent of version 0.1.0 (36eba79), add-on mode or internal IPs of different families.",
  "prefix-nested":
    "A prefix lies inside one of another Node or Peer. Both are routed, and the longer prefix wins.",
  "route-refused":
    "This host cannot install a route to another Node or a Peer, usually because it already routes that prefix or the next hop is invalid.",
  "route-to-endpoint":
    "A route is skipped or split because it would send a tunnel's own packets into the mesh.",
  "self-gateway": "A route is skipped because its gateway equals its destination.",
  "source-address-missing":
    "This host has no address in the family of another node's internal IP that the mesh routes, so it cannot reach that IP. Pods are not affected.",
  "standby-address-missing":
    "The upper half of the subnet has too few free addresses for the gateways of a location, so that location has no standby and no fast failover.",
  "standby-failed":
    "This host cannot set up a tunnel or route that only a gateway failover needs, so that failover would not work.",
  "subnet-exhausted":
    "The subnet has no tunnel address left for a segment, which is excluded from the mesh. Use a larger --subnet.",
  "subnet-overlaps": "The subnet of tunnel addresses overlaps other addresses of the cluster.",
  "underlay-mtu-too-small":
    "The network below the mesh cannot carry 1280-byte packets in one piece. IPv4 uses smaller packets, and IPv6 depends on fragments.",
  "vxlan-unavailable":
    "This host should use VXLAN inside its location, but cannot. It uses the path of `--encapsulate`, which a cloud may drop.",
  "vxlan-unanswered":
    "A neighbour does not answer over the VXLAN link, which an upgrade or --vxlan has added. This host keeps routing inside its location without VXLAN.",
} as const;

export type ProblemReason = keyof typeof PROBLEM_REASONS;

/**
 * The object to change in order to fix a problem. `Host` is this host, and `Option` is a flag of its agent.
 */
export interface ProblemObject {
  readonly kind: "Node" | "Peer" | "Host" | "Option";
  readonly name: string;
}

export interface Problem {
  readonly object: ProblemObject;
  readonly reason: ProblemReason;
  /** Must contain no secret, and must not change while the problem lasts, or it is reported again. */
  readonly message: string;
  /** The field at fault, if there is a single one, such as `spec.allowedIPs[1]`. */
  readonly field?: string | undefined;
}

export function nodeProblem(name: string, reason: ProblemReason, message: string): Problem {
  return { object: { kind: "Node", name }, reason, message };
}

export function hostProblem(name: string, reason: ProblemReason, message: string): Problem {
  return { object: { kind: "Host", name }, reason, message };
}

export function peerProblem(name: string, reason: ProblemReason, message: string, field?: string): Problem {
  const problem = { object: { kind: "Peer", name }, reason, message } as const;
  return field === undefined ? problem : { ...problem, field };
}

/** Longer than any address or key. The limit keeps a 1 MB annotation out of the logs. */
const MAX_QUOTE_LENGTH = 100;

const INVISIBLE = /[\u00a0\u00ad\u2000-\u200f\u202f\u205f-\u2069\u3000\ufeff]/g;

/** Quotes untrusted text for a message. Truncates it, and escapes control characters and invisible ones. */
export function quoted(text: string): string {
  const cut = text.length > MAX_QUOTE_LENGTH ? `${text.slice(0, MAX_QUOTE_LENGTH)}…` : text;
  return printable(JSON.stringify(cut)).replaceAll(INVISIBLE, unicodeEscape);
}

/** Per object and reason, so that one object with thousands of errors cannot crowd out the others. */
const MAX_SIMILAR_PROBLEMS = 10;

/**
 * Sorts by object, reason and message, and removes duplicates. Keeps ten problems per object and reason,
 * followed by a count of the rest.
 */
export function sortProblems(problems: readonly Problem[]): Problem[] {
  const byText = new Map<string, Problem>();
  for (const problem of problems) byText.set(sortKey(problem), problem);
  const sorted = [...byText].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, problem]) => problem);
  const groups = groupBy(sorted, ({ object, reason }) => [object.kind, object.name, reason].join("\0"));
  return [...groups.values()].flatMap(truncateGroup);
}

function truncateGroup(problems: readonly Problem[]): readonly Problem[] {
  const [first] = problems;
  const more = problems.length - MAX_SIMILAR_PROBLEMS;
  if (first === undefined || more <= 0) return problems;
  return [...problems.slice(0, MAX_SIMILAR_PROBLEMS), { ...first, message: `${more} more of this kind` }];
}

function sortKey({ object, reason, message }: Problem): string {
  return [object.kind, object.name, reason, message].join("\0");
}
