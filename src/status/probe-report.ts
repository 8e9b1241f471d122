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
  /** Absent if the agent is too old to check its host. */
  readonly host?: HostReport | undefined;
}

/** What the agent found in its kernel, after the probes. */
export interface HostReport {
  /** The number of packets whose route was compared with the plan. */
  readonly lookups: number;
  readonly faults: readonly HostFault[];
  /** The addresses of some of this node's pods, all of which have just answered it. */
  readonly pods: readonly string[];
  /** Addresses of its pod CIDR that have been in use, but did not answer. */
  readonly silentPods?: readonly string[] | undefined;
  /** Pods are attached, and some have used the network, but none answered. */
  readonly arePodsSilent?: boolean | undefined;
  /** The families in which packets between pods on the bridge bypass iptables. Absent if the agent is too old. */
  readonly unfilteredFamilies?: readonly (4 | 6)[] | undefined;
  /** Why the kernel could not be asked. */
  readonly error?: string | undefined;
}

export interface HostFault {
  /**
   * - `route`: a rule, route, link or sysctl keeps packets from their planned route.
   * - `collision`: the same, because one of the host's links has addresses of the mesh.
   * - `pod-link`: a pod is cut off from the bridge.
   * - `barrier`: the agent's firewall has just dropped packets that would have left the mesh.
   */
  readonly kind: "route" | "collision" | "pod-link" | "barrier";
  readonly cause: string;
  readonly fix: string;
  /** The nodes whose packets it affects, as far as they were sampled. */
  readonly nodes: readonly string[];
  /** False if that is unknown, or if only tunnel addresses or `ranges` are affected. */
  readonly breaksTraffic: boolean;
  /** Affected parts of pod CIDRs, which may be unused. */
  readonly ranges: readonly string[];
}

/** An entry of the response to `POST /probe/pods?address=A&address=B`. */
export interface PodProbeResult {
  /** The Node whose pod CIDR has the address. */
  readonly node: string;
  readonly address: string;
  /** The address is not a pod's, but that of their gateway on the node. */
  readonly isGateway: boolean;
  /** The ping came from the sender's address in its pod CIDR, instead of its usual one. */
  readonly isFromPods: boolean;
  readonly answered: boolean;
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
  /** Set if no small packet was answered but a TCP connection attempt was, so the host only ignores pings. */
  readonly connects?: true | undefined;
  /** A series of small packets that measures the loss. Absent if no small packet was answered. */
  readonly burst?: Pick<EchoSummary, "sent" | "received"> | undefined;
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
