/** How the states that kgctl reports look, and in which order they are listed. Pure. */
import type { NodeSummary, Tunnel, TunnelVerdict } from "../../status/cluster/index.ts";

const URGENCY = { ok: 0, neutral: 0, outdated: 1, unknown: 2, warning: 3, error: 4 } as const;

export type Tone = keyof typeof URGENCY;

/** The states of agents, standbys, tunnels, Services and members. */
const STATES: readonly (readonly [Tone, readonly string[]])[] = [
  ["ok", ["ready", "active", "Ready", "accepted", "reachable", "written", "up"]],
  ["neutral", ["idle", "offline", "not asked yet", "Unmanaged", "left", "evicted", "absent"]],
  ["unknown", ["unknown"]],
  ["error", ["not-ready", "excluded", "stale", "missing", "broken", "Failed", "Invalid"]],
];

/** Any state that is not listed is a warning. */
export function toneOf(state: string): Tone {
  if (state.startsWith("fails at ")) return "error";
  return STATES.find(([, states]) => states.includes(state))?.[0] ?? "warning";
}

export function urgencyOf(state: string): number {
  return URGENCY[toneOf(state)];
}

/** The states that occur, with their counts. */
export function presentStates(counts: Readonly<Record<string, number>>): [string, number][] {
  return Object.entries(counts).filter(([, count]) => count > 0);
}

export function worstUrgency(counts: Readonly<Record<string, number>>): number {
  return Math.max(0, ...presentStates(counts).map(([state]) => urgencyOf(state)));
}

export function tunnelVerdicts({ tunnels, tunnelVerdicts }: Pick<NodeSummary, "tunnels" | "tunnelVerdicts">) {
  return tunnelVerdicts ?? tunnels ?? {};
}

export function verdictOf({ state, verdict }: Tunnel): TunnelVerdict {
  return verdict ?? state;
}

export function roleOf({ role, standby }: NodeSummary): string {
  return standby === undefined ? role : "standby";
}

/** In a large mesh, it takes minutes to ask every follower. */
export function agentStateOf({ agent }: NodeSummary): string {
  return agent.state === "unknown" && agent.reason === "not-asked" ? "not asked yet" : agent.state;
}

/** Zero for a node that needs no attention. */
export function nodeUrgency(node: NodeSummary): number {
  const { role, standby, staleSeconds, failoverProblems } = node;
  return Math.max(
    urgencyOf(role === "excluded" ? role : agentStateOf(node)),
    standby?.state === "not-ready" || failoverProblems !== undefined ? URGENCY.warning : 0,
    staleSeconds === undefined ? 0 : URGENCY.outdated,
  );
}
