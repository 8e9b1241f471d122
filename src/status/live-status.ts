/** The part of `GET /status` that an agent reads when it is asked, because it changes between reconciles. */
import type { Compatibility, Encapsulation, Granularity } from "../mesh/index.ts";
import type { AgentStatus } from "./agent-status.ts";
import type { PathStatus } from "./broken-paths.ts";
import type { FailoverStatus } from "./failover-status.ts";

/** The response to `GET /status`. */
export interface AgentReport extends AgentStatus {
  /** Absent if the agent is too old to report it. */
  readonly live?: LiveStatus | undefined;
}

/** Times are Unix milliseconds on the agent's clock, unless noted. */
export interface LiveStatus {
  /** Taken after everything else was read, just before the response is sent. */
  readonly now: number;
  readonly startedAt: number;
  readonly settings: AgentSettings;
  readonly api: ApiStatus;
  readonly forwarding: ForwardingStatus;
  /** The peers of the WireGuard device that carry traffic. Empty on a follower, and if `tunnelsError` is set. */
  readonly tunnels: readonly TunnelStatus[];
  /** Its other peers, which wait for a failover at either end, and may be down. Absent if there are none. */
  readonly standbyTunnels?: readonly TunnelStatus[] | undefined;
  /** Why the device could not be read. */
  readonly tunnelsError?: string | undefined;
  /** Absent if the agent is too old to check its paths. */
  readonly paths?: PathStatus | undefined;
  /** Absent if the agent is too old for failover, and while its node is not in the mesh. */
  readonly failover?: FailoverStatus | undefined;
}

export interface AgentSettings {
  readonly granularity: Granularity;
  /** The pool of tunnel addresses, as a CIDR. */
  readonly subnet: string;
  readonly encapsulate: Encapsulation;
  /** Absent without `--vxlan`. */
  readonly vxlan?: true | undefined;
  readonly compatibility: Compatibility;
  readonly topologyLabel: string;
  readonly interface: string;
  /** WireGuard's listen port, which `force-endpoint` may change from `--port`. */
  readonly port: number;
  /** The MTU of the WireGuard link. Absent until a reconcile has planned the link. */
  readonly mtu?: number | undefined;
  readonly wireguard: "kernel" | "userspace";
  readonly resyncPeriodSeconds: number;
}

export interface ApiStatus {
  /** When the API server last responded. Absent if it never did. */
  readonly lastContactAt?: number | undefined;
  /** The latest request that failed and has not succeeded since. */
  readonly lastError?: ApiFailure | undefined;
  /** Requests that were last answered with 403 Forbidden, at most one per verb and resource. */
  readonly denials: readonly ApiFailure[];
  /** When the client certificate or token expires. Absent if it does not, or if that is unknown. */
  readonly credentialExpiresAt?: number | undefined;
  /** True for a pod's token, which the kubelet replaces before it expires. */
  readonly credentialRenews?: boolean | undefined;
}

export interface ApiFailure {
  readonly at: number;
  /** As in RBAC, for example `watch`. */
  readonly verb: string;
  /** As in RBAC, for example `peers` or `peers/status`. */
  readonly resource: string;
  /** The HTTP status. Absent if the server did not respond. 404 for `peers` means that the CRD is missing. */
  readonly status?: number | undefined;
  readonly message: string;
}

export interface ForwardingStatus {
  /** `net.ipv4.ip_forward`. Absent until it has been checked. */
  readonly enabled?: boolean | undefined;
  /** The rules and policies of other firewalls that drop forwarded packets of the mesh. */
  readonly foreignDrops: readonly string[];
  /** Why the last check failed. The other fields then hold earlier results. */
  readonly error?: string | undefined;
}

export interface TunnelOwner {
  readonly kind: "Node" | "Peer";
  readonly name: string;
}

export interface RelayStatus {
  /** The name of the relay's Node. */
  readonly via: string;
  readonly cause: "both-behind-nat" | "direct-path-fails";
  /** How to get a direct path. */
  readonly fix: string;
}

export interface TunnelStatus {
  readonly publicKey: string;
  /** Absent for a peer that is not in the last applied plan, such as one that was added by hand. */
  readonly owner?: TunnelOwner | undefined;
  /** Where the device sends to, as `host:port`. */
  readonly endpoint?: string | undefined;
  /** The direct endpoints that this node tries, in order. Absent for a Peer, and if it uses the only one. */
  readonly candidates?: readonly string[] | undefined;
  /** Present while `endpoint` is a relay address. */
  readonly relay?: RelayStatus | undefined;
  /** Unix seconds, as `wg show` reports it; 0 if there was none. An idle tunnel does not renew it. */
  readonly latestHandshake: number;
  /** The counters include handshake messages, and restart when the agent recreates the peer to retry one. */
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** Seconds; 0 is off. */
  readonly persistentKeepalive: number;
  /** This node knows no endpoint that it can reach, so it has to wait for the other side's handshake. */
  readonly inboundOnly: boolean;
  /**
   * There is no session, although this node has tried to start one: it has never had an answer, or it sent
   * something in the last three minutes. Never true for a Peer without an endpoint.
   */
  readonly unresponsive?: boolean | undefined;
}
