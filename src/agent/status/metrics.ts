/**
 * The agent's metrics. Those that start with `kilo_` have Kilo's names and labels, and those that start with
 * `wireguard_` have the names of the exporter that Kilo's dashboard expects.
 */
import { compareBytes, PROBLEM_REASONS } from "../../mesh/index.ts";
import { type AgentStatus, problemKey, type TunnelStatus } from "../../status/index.ts";
import { addProcessMetrics, createRegistry } from "../../telemetry/index.ts";

export type AgentMetrics = ReturnType<typeof createAgentMetrics>;

/**
 * Series grow with the square of the number of leaders across a cluster. Nodes and Peers have a limit each,
 * so that many of one kind do not hide the other.
 */
const MAX_TUNNELS_PER_KIND = 250;

export const TUNNEL_METRIC_PREFIX = "wireguard_";

/**
 * Scrapes are not authenticated, so the labels have no endpoint, allowed IP or key. WireGuard ignores whoever
 * does not know the receiver's public key, which protects it from scans and floods.
 */
const TUNNEL_LABELS = ["interface", "peer_kind", "peer"] as const;

export function createAgentMetrics() {
  const registry = createRegistry();
  const metrics = {
    registry,
    /** `event` is `run`, `apply`, `local` or `checkin`. */
    errors: registry.counter({
      name: "kilo_errors_total",
      help: "Errors that occurred while administering the mesh.",
      labels: ["event"],
    }),
    leader: registry.gauge({ name: "kilo_leader", help: "1 if this node leads its segment, otherwise 0." }),
    nodes: registry.gauge({ name: "kilo_nodes", help: "Nodes in the mesh at the last reconcile." }),
    peers: registry.gauge({ name: "kilo_peers", help: "Peers in the mesh at the last reconcile." }),
    reconciles: registry.counter({ name: "kilo_reconciles_total", help: "Reconciles of this host." }),
    problems: registry.gauge({
      name: "kilomesh_problems",
      help: "Problems of Node and Peer objects at the last reconcile, by reason.",
      labels: ["reason"],
    }),
    problemsSeen: registry.counter({
      name: "kilomesh_problems_total",
      help: "Problems of Node and Peer objects that have appeared, by reason.",
      labels: ["reason"],
    }),
    blockedRanges: registry.gauge({
      name: "kilomesh_blocked_ranges",
      help: "Ranges that this host blocks although no live node has them. `reason` is `deleted-node` or `location-down`.",
      labels: ["reason"],
    }),
    evictedRanges: registry.gauge({
      name: "kilomesh_evicted_ranges",
      help: "Ranges of deleted Nodes that were ever unblocked because the block list was full.",
    }),
    accessPackets: registry.counter({
      name: "kilomesh_access_packets_total",
      help: "Packets from Peers and joined clusters that access lists have checked, and those for metadata addresses. `verdict` is `allowed` or `denied`.",
      labels: ["verdict"],
    }),
    applies: registry.counter({
      name: "kilomesh_applies_total",
      help: "Reconciles that changed this host.",
    }),
    kernelCalls: registry.counter({
      name: "kilomesh_kernel_calls_total",
      help: "Netlink, WireGuard and nftables requests that change this host.",
    }),
    /** `kind` is `checkin`, `publish`, `event`, `status` or `lease`. */
    writes: registry.counter({
      name: "kilomesh_api_writes_total",
      help: "Writes to the API server.",
      labels: ["kind"],
    }),
    writesEvents: registry.gauge({
      name: "kilomesh_writes_events",
      help: "1 if this node holds the Lease for writing Events, otherwise 0.",
    }),
    foreignDrops: registry.gauge({
      name: "kilomesh_foreign_forward_drops",
      help: "Rules or policies of other firewalls that drop forwarded packets.",
    }),
    silentPeers: registry.gauge({
      name: "kilomesh_silent_peers",
      help: "WireGuard peers that do not respond to this host. Peers without an endpoint, such as laptops, are excluded.",
    }),
    endpointAttempts: registry.counter({
      name: "kilomesh_endpoint_attempts_total",
      help: "Endpoint candidates that were tried. It keeps growing while a tunnel has no working endpoint.",
    }),
    relayedTunnels: registry.gauge({
      name: "kilomesh_relayed_tunnels",
      help: "Tunnels of this node that run through a relay, by the relay's name. Includes those that wait for a failover.",
      labels: ["relay"],
    }),
    brokenPaths: registry.gauge({
      name: "kilomesh_broken_paths",
      help: "Paths from this node that have not answered for 20 s, by kind: tunnel, next-hop or forwarded.",
      labels: ["kind"],
    }),
    failovers: registry.counter({
      name: "kilomesh_failovers_total",
      help: "Times that this node took over as its location's leader, by reason: leader-failed, cordoned or preferred.",
      labels: ["reason"],
    }),
    standbyReady: registry.gauge({
      name: "kilomesh_failover_standby_ready",
      help: "1 if this standby would take over from a failed leader, otherwise 0. Only standbys have the series.",
    }),
    failoverProblems: registry.gauge({
      name: "kilomesh_failover_problems",
      help: "1 for each fault that keeps failover from working on this node, by reason.",
      labels: ["reason"],
    }),
    rejectedMessages: registry.counter({
      name: "kilomesh_failover_messages_rejected_total",
      help: "Failover messages that were dropped, by reason: malformed, unknown-sender, bad-mac or replayed.",
      labels: ["reason"],
    }),
    receivedBytes: registry.counter({
      name: "wireguard_received_bytes_total",
      help: "Bytes received from a WireGuard peer, including handshakes and keepalives.",
      labels: TUNNEL_LABELS,
      maxSeries: 2 * MAX_TUNNELS_PER_KIND,
    }),
    sentBytes: registry.counter({
      name: "wireguard_sent_bytes_total",
      help: "Bytes sent to a WireGuard peer, including handshakes and keepalives.",
      labels: TUNNEL_LABELS,
      maxSeries: 2 * MAX_TUNNELS_PER_KIND,
    }),
    latestHandshake: registry.gauge({
      name: "wireguard_latest_handshake_seconds",
      help: "Unix time of the latest handshake with a WireGuard peer, or 0 if there was none.",
      labels: TUNNEL_LABELS,
      maxSeries: 2 * MAX_TUNNELS_PER_KIND,
    }),
    standbyTunnels: registry.gauge({
      name: "kilomesh_standby_tunnels",
      help: "Tunnels to Nodes that wait for a failover, by state: answered (a handshake has completed) or unanswered.",
      labels: ["state"],
    }),
    omittedTunnels: registry.gauge({
      name: "kilomesh_peers_without_metrics",
      help: `WireGuard peers that have no wireguard_ series, because only ${MAX_TUNNELS_PER_KIND} Nodes and ${MAX_TUNNELS_PER_KIND} Peers get them.`,
    }),
  };
  addProcessMetrics(registry);
  return metrics;
}

/** Replaces the series of all tunnels. Above the limit, the first by name are kept, so that they are stable. */
export function setTunnelMetrics(
  metrics: AgentMetrics,
  link: string,
  tunnels: readonly TunnelStatus[],
  standbyTunnels: readonly TunnelStatus[] = [],
): void {
  const { receivedBytes, sentBytes, latestHandshake, omittedTunnels } = metrics;
  for (const metric of [receivedBytes, sentBytes, latestHandshake]) metric.clear();
  const exported = ["Node", "Peer"].flatMap((kind) =>
    tunnels
      .flatMap((tunnel) => (tunnel.owner?.kind === kind ? [{ kind, name: tunnel.owner.name, tunnel }] : []))
      .sort((a, b) => compareBytes(a.name, b.name))
      .slice(0, MAX_TUNNELS_PER_KIND),
  );
  for (const { kind, name, tunnel } of exported) {
    const labels = { interface: link, peer_kind: kind, peer: name };
    receivedBytes.add(tunnel.receivedBytes, labels);
    sentBytes.add(tunnel.sentBytes, labels);
    latestHandshake.set(tunnel.latestHandshake, labels);
  }
  omittedTunnels.set(tunnels.length - exported.length);
  const toNodes = standbyTunnels.filter(({ owner }) => owner?.kind === "Node");
  const answered = toNodes.filter(({ latestHandshake }) => latestHandshake > 0).length;
  metrics.standbyTunnels.set(answered, { state: "answered" });
  metrics.standbyTunnels.set(toNodes.length - answered, { state: "unanswered" });
}

/** Returns the subscriber that updates the metrics from each status. */
export function statusMetrics(metrics: AgentMetrics): (status: AgentStatus) => void {
  // Prometheus can compute the first increase of a series only if it was exported as 0 before.
  for (const reason of Object.keys(PROBLEM_REASONS)) metrics.problemsSeen.add(0, { reason });
  let previousProblems: ReadonlySet<string> = new Set();
  let previousKernelCalls = 0;

  return ({ reconcile, mesh }) => {
    metrics.reconciles.add(1);
    if (reconcile.result === "failed") metrics.errors.add(1, { event: "run" });
    if (reconcile.result !== "applied" || mesh === undefined) return;

    if (reconcile.changes !== undefined) metrics.applies.add(1);
    metrics.errors.add(reconcile.failures.length, { event: "apply" });
    metrics.kernelCalls.add(reconcile.kernelCalls - previousKernelCalls);
    previousKernelCalls = reconcile.kernelCalls;
    metrics.leader.set(mesh.isLeader ? 1 : 0);
    metrics.nodes.set(mesh.counts.nodes);
    metrics.peers.set(mesh.counts.peers);
    metrics.blockedRanges.set(mesh.blocked?.ranges.length ?? 0, { reason: "deleted-node" });
    metrics.blockedRanges.set(mesh.blocked?.locationIPs.length ?? 0, { reason: "location-down" });
    metrics.evictedRanges.set(mesh.blocked?.evicted ?? 0);

    const counts = new Map<string, number>();
    for (const problem of mesh.problems) {
      const { reason } = problem;
      counts.set(reason, (counts.get(reason) ?? 0) + 1);
      if (!previousProblems.has(problemKey(problem))) metrics.problemsSeen.add(1, { reason });
    }
    previousProblems = new Set(mesh.problems.map(problemKey));
    metrics.problems.clear();
    for (const [reason, count] of counts) metrics.problems.set(count, { reason });
  };
}
