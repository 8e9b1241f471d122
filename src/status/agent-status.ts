import type { Mode, Plan, Problem } from "../mesh/index.ts";
import type { ChangeSummary } from "./changes.ts";
import { groupProblems, type ProblemGroup } from "./problems.ts";

/** Incremented when a field is removed or changes its meaning. Adding a field keeps the version. */
export const STATUS_VERSION = 1;

/**
 * The single source for an agent's readiness, metrics, problem log, Events and Peer conditions. It is plain
 * JSON and holds no secret. It must not refer to the plan, which is too large to keep between reconciles.
 */
export interface AgentStatus {
  readonly version: typeof STATUS_VERSION;
  readonly node: string;
  readonly agentVersion: string;
  /** RFC 3339. */
  readonly updatedAt: string;
  /** Sorted reasons of the form `check: message`. Empty if the agent is ready. */
  readonly notReady: readonly string[];
  readonly reconcile: ReconcileStatus;
  /** From the last reconcile that was applied. Absent before the first one. */
  readonly mesh?: MeshStatus | undefined;
}

/** The outcome of the last reconcile. */
export type ReconcileStatus =
  | AppliedReconcile
  | {
      /**
       * `pending`: no reconcile has ended yet. `node-missing`: the local Node does not exist, so there is no
       * plan. `failed`: an error ended the reconcile.
       */
      readonly result: "pending" | "node-missing" | "failed";
      readonly message: string;
    };

export interface AppliedReconcile {
  readonly result: "applied";
  /** Absent if the host did not change. */
  readonly changes?: ChangeSummary | undefined;
  /** One message for each operation that failed and will be retried. */
  readonly failures: readonly string[];
  /** Mutating kernel calls since the agent started. */
  readonly kernelCalls: number;
}

export interface MeshStatus {
  readonly mode: Mode;
  /** The local node's segment. Absent while the node is excluded from the mesh. */
  readonly segment?: { readonly name: string; readonly leader: string } | undefined;
  readonly isLeader: boolean;
  /** The names of the nodes in all segments. */
  readonly nodes: readonly string[];
  /** Nodes and Peers that are valid and, for nodes, alive. */
  readonly counts: { readonly nodes: number; readonly peers: number };
  readonly problems: readonly ProblemGroup[];
  /** Absent if the agent is too old to report it. */
  readonly blocked?: BlockedStatus | undefined;
}

/** What the host blocks although no live node has it. */
export interface BlockedStatus {
  /** The pod ranges of deleted Nodes. `since` is in Unix seconds. */
  readonly ranges: readonly { readonly range: string; readonly since: number }[];
  /** The allowed-location-ips that no live node serves. */
  readonly locationIPs: readonly string[];
  /** How many ranges were ever unblocked because the list was full. */
  readonly evicted: number;
}

/** @param hostProblems problems that the agent found outside the plan */
export function meshStatus(
  { mode, topology, leader, counts, problems, blocked }: Plan,
  hostProblems: readonly Problem[] = [],
): MeshStatus {
  const { own, segments } = topology;
  return {
    mode,
    segment: own && { name: own.name, leader: own.leader.name },
    isLeader: leader,
    nodes: segments.flatMap(({ members }) => members.map(({ name }) => name)),
    counts,
    problems: groupProblems([...hostProblems, ...problems]),
    blocked: {
      ranges: blocked.list.ranges.map(({ range, since }) => ({ range: range.text, since })),
      locationIPs: blocked.locationIPs.map(({ text }) => text),
      evicted: blocked.list.evicted,
    },
  };
}

/** @param now Unix milliseconds */
export function agentStatus(
  { node, agentVersion, reconcile, mesh }: Omit<AgentStatus, "version" | "updatedAt" | "notReady">,
  now: number,
): AgentStatus {
  return {
    version: STATUS_VERSION,
    node,
    agentVersion,
    updatedAt: new Date(now).toISOString(),
    notReady: [...reconcileReasons(reconcile), ...exclusionReasons(node, mesh)].sort(),
    reconcile,
    mesh,
  };
}

const READINESS_CHECKS = { pending: "sync", "node-missing": "node", failed: "apply" } as const;

/** Losing the API server after the first sync is not a reason: the mesh keeps working without it. */
function reconcileReasons(reconcile: ReconcileStatus): string[] {
  if (reconcile.result !== "applied") return [`${READINESS_CHECKS[reconcile.result]}: ${reconcile.message}`];
  return reconcile.failures.length === 0 ? [] : [`apply: ${reconcile.failures.join("; ")}`];
}

function exclusionReasons(node: string, mesh: MeshStatus | undefined): string[] {
  if (mesh === undefined || mesh.segment !== undefined) return [];
  const local = mesh.problems.filter(({ object }) => object.name === node || object.kind === "Host");
  const reason = local.map(({ message }) => message).join("; ") || "unknown reason";
  return [`device: this node is excluded from the mesh: ${reason}`];
}
