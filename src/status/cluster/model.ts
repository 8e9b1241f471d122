/**
 * The status of a whole cluster, as `kgctl status -o json` prints it. Every state is already decided, so that
 * a renderer needs no rules. An absent number is unknown, never zero.
 */
import type { Granularity, Mode, PauseObstacles } from "../../mesh/index.ts";
import type { ReportedPath } from "../broken-paths.ts";
import type { FailoverProblem, LeaderChange } from "../failover-status.ts";
import type { RelayedTunnel } from "../relayed-tunnels.ts";
import type { UnknownReason } from "./agent-reply.ts";

/** Incremented when a field is removed or changes its meaning. Adding a field keeps the version. */
export const CLUSTER_STATUS_VERSION = 1;

/** A full mesh of 200 nodes has 19,900 tunnels, which take about 7 MB as JSON. */
export const MAX_LISTED_TUNNELS = 20_000;

export interface ClusterStatus {
  readonly version: typeof CLUSTER_STATUS_VERSION;
  /** RFC 3339. */
  readonly generatedAt: string;
  readonly mesh: { readonly granularity: Granularity; readonly subnet: string; readonly mode: Mode };
  /** If present, all other fields describe only these nodes and the tunnels of their leaders. */
  readonly selection?: Selection | undefined;
  /** The nodes whose agents keep failover off in the whole mesh. Absent if there are none. */
  readonly failoverBlockedBy?: readonly string[] | undefined;
  /** What keeps the agents from pausing their check-ins. Absent unless one of them offers to. */
  readonly checkInsNeededBy?: PauseObstacles | undefined;
  readonly summary: {
    readonly agents: AgentCounts;
    readonly tunnels: TunnelCounts;
    readonly tunnelVerdicts?: VerdictCounts | undefined;
  };
  /** All lists are sorted by name. */
  readonly locations: readonly LocationSummary[];
  readonly nodes: readonly NodeSummary[];
  readonly peers: readonly PeerSummary[];
  /** The planned tunnels. Absent if there are more than `MAX_LISTED_TUNNELS`; the counts still cover all. */
  readonly tunnels?: readonly Tunnel[] | undefined;
  /** What the agents' continuous checks report. Absent if no agent that answered has such checks. */
  readonly brokenPaths?: readonly ReportedPath[] | undefined;
  /** Absent if no agent reports one. */
  readonly relayedTunnels?: readonly RelayedTunnel[] | undefined;
  /** The nodes whose agents turn relays off. Present only while a relay might repair a broken tunnel. */
  readonly relaysBlockedBy?: readonly string[] | undefined;
}

export interface Selection {
  readonly node?: string | undefined;
  readonly location?: string | undefined;
}

export interface LocationSummary {
  /** Empty for the default location. */
  readonly name: string;
  /** With granularity `full` or `cross`, every node is a leader. */
  readonly leaders: readonly string[];
  /** Best first. Absent if there are none. */
  readonly standbys?: readonly string[] | undefined;
  readonly agents: AgentCounts;
}

export interface NodeSummary {
  readonly name: string;
  readonly location: string;
  readonly role: "leader" | "follower" | "excluded";
  /** The node that holds this node's tunnels. Absent if it is excluded. */
  readonly leader?: string | undefined;
  readonly excludedBecause?: string | undefined;
  readonly endpoint?: string | undefined;
  /** Only for a leader. */
  readonly tunnelIP?: string | undefined;
  readonly podCIDRs: readonly string[];
  readonly agent: AgentState;
  /** Set if the agent's latest answer is overdue, and the other fields come from one that is this old. */
  readonly staleSeconds?: number | undefined;
  /** Set instead if no answer is overdue, but the last one is over 10 s old, as is usual in a large mesh. */
  readonly answerAgeSeconds?: number | undefined;
  /** Only for a leader. */
  readonly tunnels?: TunnelCounts | undefined;
  readonly tunnelVerdicts?: VerdictCounts | undefined;
  /** The sum over a leader's tunnels, as its agent reports them. */
  readonly traffic?: Traffic | undefined;
  /** Only for a follower that can replace its leader. */
  readonly standby?: StandbyState | undefined;
  /** How a leader got its role, if its agent saw the change. */
  readonly tookOver?: Omit<LeaderChange, "to"> | undefined;
  /** Absent if the agent reports none. */
  readonly failoverProblems?: readonly FailoverProblem[] | undefined;
}

export interface StandbyState {
  readonly state: "ready" | "not-ready" | "unknown";
  readonly message?: string | undefined;
}

export type AgentState =
  | { readonly state: "ready"; readonly version: string }
  | { readonly state: "not-ready"; readonly version?: string | undefined; readonly message: string }
  | { readonly state: "unknown"; readonly reason: UnknownReason; readonly message: string };

export type AgentCounts = Readonly<Record<AgentState["state"], number>>;

export interface PeerSummary {
  readonly name: string;
  /** The cluster that a ClusterMesh Peer represents. */
  readonly cluster?: string | undefined;
  readonly allowedIPs: readonly string[];
  /** The endpoint of the latest handshake, or else the configured one. */
  readonly endpoint?: string | undefined;
  readonly excludedBecause?: string | undefined;
  readonly tunnels: TunnelCounts;
  readonly tunnelVerdicts?: VerdictCounts | undefined;
  /** Of the latest handshake with any leader. */
  readonly handshakeAgeSeconds?: number | undefined;
  /** From and to the Peer, as seen by the leaders. Absent unless all of them answered. */
  readonly traffic?: Traffic | undefined;
}

/**
 * WireGuard only shakes hands when there is something to send, so no state means "down". `brokenPaths`
 * lists the tunnels that are.
 * - `active`: a session exists, because the latest handshake is at most 180 s old.
 * - `idle`: the session has expired, and there is no keepalive that would renew it.
 * - `stale`: the session has expired, although a keepalive should have renewed it.
 * - `no-handshake`: there has been none since the peer was configured.
 * - `missing`: an agent answered, and its device lacks this tunnel.
 * - `unknown`: no end reported its device.
 */
export const TUNNEL_STATES = ["active", "idle", "stale", "no-handshake", "missing", "unknown"] as const;

export type TunnelState = (typeof TUNNEL_STATES)[number];

export type TunnelCounts = Readonly<Record<TunnelState, number>>;

/**
 * What to show for a tunnel. It is its state, except that a verdict overrides it, and is absent otherwise:
 * - `broken`: an agent reports a broken path. The session can stay `active` for three more minutes.
 * - `offline`: the Peer has no endpoint and no session, like a phone that is turned off.
 */
export const TUNNEL_VERDICTS = [...TUNNEL_STATES, "offline", "broken"] as const;

export type TunnelVerdict = (typeof TUNNEL_VERDICTS)[number];

/** Absent if they would equal the counts by state. */
export type VerdictCounts = Readonly<Record<TunnelVerdict, number>>;

export interface Tunnel {
  readonly state: TunnelState;
  readonly verdict?: TunnelVerdict | undefined;
  /** The smaller age of the two ends. */
  readonly handshakeAgeSeconds?: number | undefined;
  /** The first end is always a node, and a selected one if there is a selection. */
  readonly ends: readonly [TunnelEnd, TunnelEnd];
}

/** One end's own view of a tunnel. That of a Peer is always unknown, because it has no agent. */
export interface TunnelEnd {
  readonly kind: "Node" | "Peer";
  readonly name: string;
  readonly state: TunnelState;
  /** Measured on this end's clock. */
  readonly handshakeAgeSeconds?: number | undefined;
  /** The address that this end sends to. */
  readonly remoteEndpoint?: string | undefined;
  /** The name of the relay, if that is a relay address. */
  readonly relay?: string | undefined;
  readonly traffic?: Traffic | undefined;
  /** From this end's latest probe, if one was requested and answered. */
  readonly rttMs?: number | undefined;
  /** Set if that probe is over 60 s old. */
  readonly rttAgeSeconds?: number | undefined;
}

/** WireGuard's counters, which start when a peer is configured. */
export interface Traffic {
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** Between the last two answers. Absent after only one, and after a counter has restarted. */
  readonly receivedBytesPerSecond?: number | undefined;
  readonly sentBytesPerSecond?: number | undefined;
}
