/** The agent's metrics. Those that start with `kilo_` have Kilo's names and labels. */
import { PROBLEM_REASONS } from "../../mesh/index.ts";
import { type AgentStatus, problemKey } from "../../status/index.ts";
import { addProcessMetrics, createRegistry } from "../../telemetry/index.ts";

export type AgentMetrics = ReturnType<typeof createAgentMetrics>;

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
  };
  addProcessMetrics(registry);
  return metrics;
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
