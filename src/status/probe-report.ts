/** The response to `POST /probe`: one round of ICMP echo requests to targets from the agent's own plan. */

export interface ProbeReport {
  readonly node: string;
  /** Unix milliseconds. */
  readonly startedAt: number;
  readonly durationMs: number;
  /** Why the agent cannot probe, for example a missing capability. `results` is then empty. */
  readonly unavailable?: string | undefined;
  readonly results: readonly ProbeResult[];
  /** Paths that this round left out to stay within its packet budget. */
  readonly omitted: number;
}

/**
 * - `tunnel`: from a leader through WireGuard to a remote leader's tunnel address.
 * - `direct`: over the location's own network to a next hop's internal IP.
 * - `ipip`: through IPIP to the same next hop. There is always a `direct` result for that node too.
 * - `pod`: where there is no IPIP, like `direct` but from this node's address in its pod CIDR.
 * - `forwarded`: from a follower through its leader to a remote leader's tunnel address.
 */
export type ProbePath = "tunnel" | "direct" | "ipip" | "pod" | "forwarded";

export interface ProbeResult {
  readonly path: ProbePath;
  /** The Node that should answer. A round probes no Peers. */
  readonly node: string;
  /** For `forwarded`, the local leader. */
  readonly via?: string | undefined;
  readonly address: string;
  readonly source?: string | undefined;
  /** For `direct`, the gateway of the host's own route to the address. Absent if the address is on the link. */
  readonly router?: string | undefined;
  readonly small: EchoSummary;
  /** Packets of the planned MTU with don't-fragment set. Absent if no small packet was answered. */
  readonly full?: EchoSummary | undefined;
  /**
   * Present only if small packets passed and full ones did not: the largest size that was answered. It is a
   * lower bound if the round ended before the search did.
   */
  readonly pathMtu?: number | undefined;
}

/** Sending stops at the first reply, so the path works if `received` is not 0. */
export interface EchoSummary {
  /** Bytes, including the IP header. */
  readonly size: number;
  readonly sent: number;
  readonly received: number;
  /** The shortest round-trip time. It may include a WireGuard handshake. */
  readonly rttMs?: number | undefined;
  /** The last error, if there was no reply. Absent if the packets vanished silently. */
  readonly error?: EchoError | undefined;
}

export interface EchoError {
  /**
   * An errno name, such as `EMSGSIZE`, `EHOSTUNREACH`, `ENOKEY` or `EPERM` (dropped by a local firewall). Or
   * `NO_MESH_ROUTE` for a probe that was not sent, because it would have left the mesh.
   */
  readonly code: string;
  /** The sender of the ICMP error. Absent if the local kernel refused the packet. */
  readonly from?: string | undefined;
  /** The MTU that came with `EMSGSIZE`. */
  readonly mtu?: number | undefined;
}
