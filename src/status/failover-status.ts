/** What an agent reports about gateway failover in its location. */

/**
 * Why the leader changed.
 * - `leader-failed`: the leader stopped forwarding, and a standby took over.
 * - `cordoned`: the leader's Node was cordoned.
 * - `preferred`: the preferred gateway took over after its hold time.
 * - `election`: the leader left the mesh or can no longer lead, and the election chose another.
 */
export type LeaderChangeReason = "leader-failed" | "cordoned" | "preferred" | "election";

export interface FailoverStatus {
  /** Set if this location cannot fail over, and only the election chooses its leader. */
  readonly off?: FailoverOff | undefined;
  readonly role: "leader" | "standby" | "follower";
  readonly leader: string;
  /** The epoch of the leader's claim; 0 if it has none. */
  readonly epoch: number;
  /** The gateway that leads whenever it is healthy. */
  readonly preferred: string;
  /** The leader and its standbys, best first. Empty if the location has no standby. */
  readonly gateways: readonly string[];
  /** Only on a standby. */
  readonly standby?: StandbyStatus | undefined;
  /** On a leader, the number of nodes that have not acknowledged its claim. They learn it from its Node. */
  readonly unacknowledged?: number | undefined;
  /** A planned handover to this standby: `holding` during the hold time, then `preparing`. */
  readonly handover?: "holding" | "preparing" | undefined;
  /** The last change of this location's leader since the agent started. */
  readonly lastChange?: LeaderChange | undefined;
  /** Faults that keep failover from working, such as a firewall that blocks its packets. */
  readonly problems: readonly FailoverProblem[];
}

export interface FailoverOff {
  /**
   * - `disabled`: this agent runs with `--failover=false`.
   * - `unsupported`: another agent is Kilo's, is too old, or runs with `--failover=false`.
   * - `no-standby`: the location has only one node that can be a gateway.
   */
  readonly reason: "disabled" | "unsupported" | "no-standby";
  readonly message: string;
}

export interface StandbyStatus {
  /** Whether this node would take over if the leader failed now. */
  readonly ready: boolean;
  /** Why it is not ready, as a stable code and as a sentence. */
  readonly reason?: string | undefined;
  readonly message?: string | undefined;
}

export interface LeaderChange {
  /** Unix milliseconds. */
  readonly at: number;
  readonly from: string;
  readonly to: string;
  /** Absent if this agent saw the claim only on the Node, which does not record a reason. */
  readonly reason?: LeaderChangeReason | undefined;
}

export interface FailoverProblem {
  readonly reason: "failover-port-unavailable" | "failover-probes-blocked" | "failover-messages-blocked";
  readonly message: string;
}
