/** What the failover logic reads and what it asks its driver to do. Times are milliseconds on a monotonic clock. */

/** Higher epochs on a Node are ignored, so that a direct claim can always exceed a recorded one. */
export const MAX_RECORDED_EPOCH = 2 ** 31 - 1;

export interface Member {
  readonly name: string;
  /** The WireGuard public key. A claim is dropped when it changes. */
  readonly key: string;
  readonly isEligible: boolean;
  readonly isCordoned: boolean;
  /** The epoch of the claim on its Node, or 0. */
  readonly recordedEpoch: number;
}

export interface SegmentView {
  /** Stable while the location exists. A claim is dropped when its node moves to another. */
  readonly id: string;
  /** All nodes of the local segment. For a remote one, its gateways or its single leader suffice. */
  readonly members: readonly Member[];
  /** The leader and its standbys, best first. Empty if the segment has no standby. */
  readonly gateways: readonly string[];
  /** The leader while there is no claim. */
  readonly elected: string;
  /** Whether other nodes can join it. If so, even a single node claims, so that a newcomer must wait its hold time. */
  readonly canGrow?: boolean | undefined;
}

/** The tunnel address of a remote location or of a joined cluster's location. */
export interface Witness {
  /** For a remote segment of this cluster, the segment's `id`. */
  readonly id: string;
  /** Changes when the address, or the key or endpoint behind it, does. */
  readonly revision: string;
}

/** The mesh as one node sees it. */
export interface FailoverView {
  readonly self: string;
  readonly local: SegmentView;
  /** May be empty on a node that is not a gateway. */
  readonly remote: readonly SegmentView[];
  readonly witnesses: readonly Witness[];
  /** This node needs relays for more locations than its leader does. It then does not take over merely as the preferred gateway. */
  readonly hasLongerPaths?: boolean | undefined;
  /** Nodes that exist but are out of the mesh, for example stale ones. Their claims are kept. */
  readonly absent?: ReadonlySet<string> | undefined;
}

export interface HostCondition {
  /** Whether the link to the other nodes of the location has carrier. */
  readonly hasCarrier: boolean;
  /** Whether this host could lead: its device is configured and it forwards packets. */
  readonly canForward: boolean;
}

export interface FailoverOptions {
  /** How long probes through the leader must fail before a standby takes over. */
  readonly timeoutMs: number;
  /** How long the preferred gateway must be healthy before it takes back over. */
  readonly holdMs: number;
  /** How long a leader may forward without an agent. Undefined leaves that to its check-ins. */
  readonly maxSilenceMs?: number | undefined;
}

/** A claim as it is kept on disk. */
export interface StoredClaim {
  readonly node: string;
  readonly key: string;
  readonly segment: string;
  readonly epoch: number;
}

/**
 * - `leader`: an echo from this node's internal address, which is routed through the leader.
 * - `leader-tcp`: the same as a TCP connect. A reset counts as an answer, unless the leader made it.
 * - `tunnel`: an echo over this node's own tunnel, from its control address.
 * - `lan`: an echo to a local node's internal address, or to the router.
 */
export type ProbePath = "leader" | "leader-tcp" | "tunnel" | "lan";

export interface Probe {
  /** Counts up from 1. */
  readonly id: number;
  readonly path: ProbePath;
  /** A `node` is probed at its internal address on the LAN, and otherwise at its control address. */
  readonly kind: "witness" | "node" | "router";
  /** The witness's `id` or the node's name. Empty for the router. */
  readonly target: string;
}

/**
 * - `hello` announces the sender's claim, and is answered by `ack`. A leader answers `changing` instead if one of
 *   its witnesses has just changed, and any node answers `no-carrier` if its LAN link is down.
 * - `prepare` announces a planned handover to the sender, and is answered by `prepared`.
 * - `ask` asks the recipient to probe the sender's leader, and is answered by `reachable` or `unreachable`.
 */
export const MESSAGE_TYPES = [
  "hello",
  "ack",
  "prepare",
  "prepared",
  "ask",
  "reachable",
  "unreachable",
  "changing",
  "no-carrier",
] as const;

/** Every message carries the same state, so any of them repairs a missed claim. Epochs fit in 32 bits. */
export interface Message {
  readonly type: (typeof MESSAGE_TYPES)[number];
  /** The sender's own claim, or 0. */
  readonly epoch: number;
  /** The highest claim that the sender knows in the recipient's segment, or 0. */
  readonly topEpoch: number;
  /** Whether the sender takes the recipient for the leader of the recipient's segment. */
  readonly youLead: boolean;
  /** Whether the sender's routes may be missing, so that it is itself the cause of lost probes. */
  readonly isRepairing?: boolean | undefined;
  /** Whether another program diverts the sender's replies to the recipient's probes. No new leader would help. */
  readonly isDiverted?: boolean | undefined;
}

/**
 * - `failure`: the leader stopped forwarding.
 * - `cordon`, `preferred`: a planned handover.
 * - `silence`: the same, from a leader whose agent no longer answers.
 * - `confirm`: this node already led, and claims so that it stays the leader and all nodes agree.
 */
export type ClaimReason = "failure" | "cordon" | "preferred" | "silence" | "confirm";

export interface OwnClaim {
  readonly epoch: number;
  readonly reason: ClaimReason;
  /** The leader before the claim. */
  readonly previous: string;
}

export interface FailoverOutput {
  readonly probes: Probe[];
  readonly messages: { readonly to: string; readonly message: Message }[];
  /** Nodes that are about to claim. Precompute each switch, then call `prepared`. May name this node. */
  readonly prepare: string[];
  /** Whether `epochs` and `stored` have changed. */
  claimsChanged: boolean;
  /** A claim that this node has just made. */
  claimed: OwnClaim | undefined;
  /** When to poll again if no input arrives. Infinite while there is no view. */
  wakeAt: number;
}

/**
 * Why a standby would not take over.
 * - `probes`: no probe through the leader has been answered.
 * - `tunnels`: its own tunnels reach no witness.
 * - `messages`: no other agent answers its messages.
 * - `lan`: it has no carrier, or no evidence that its LAN link works.
 * - `forwarding`: its host cannot forward.
 */
export type Obstacle = "probes" | "tunnels" | "messages" | "lan" | "forwarding";

export interface FailoverStatus {
  /** `off` without a view, and `single` for the leader of a segment without standbys. */
  readonly role: "off" | "single" | "leader" | "standby" | "follower";
  readonly leader: string | undefined;
  /** This node's own claim, or 0. */
  readonly epoch: number;
  /** Whether this node is a standby that has verified its probes and messages. */
  readonly isReady: boolean;
  /** Set only once the obstacle has lasted long enough to be reported. */
  readonly obstacle: Obstacle | undefined;
  /** The number of nodes that have not acknowledged this node's claim. */
  readonly unacknowledged: number;
  /** A planned handover to this node: `holding` during the hold time, then `preparing`. */
  readonly handover: "holding" | "preparing" | undefined;
}
