/** Collects the agents' statuses and probes. */
import { type Clock, sleep } from "../../runtime/index.ts";
import {
  type AgentEvidence,
  bestResults,
  failedTunnels,
  isBlackHole,
  isDown,
  isUndecided,
  liveStatus,
  Paths,
} from "../../status/doctor/index.ts";
import type { Agents } from "../agents/client.ts";

/** A round ends at once if the kernel refuses its packets. */
const MIN_ROUND_MS = 500;

export type AgentClient = Pick<Agents, "status" | "probe" | "readiness">;

export async function askAgents(
  agents: AgentClient,
  nodes: readonly string[],
  clock: Clock,
  showProgress: (text: string) => void,
): Promise<Map<string, AgentEvidence>> {
  let finished = 0;
  let lastStart = 0;
  // Each node proceeds by itself, so that the timeout of a dead one overlaps with the others' probes.
  const ask = async (node: string): Promise<AgentEvidence> => {
    const status = await agents.status(node);
    if (!status.ok && status.reason === "unsupported")
      return { status, probes: [], readiness: await agents.readiness(node) };
    if (liveStatus(status) === undefined) return { status, probes: [] };
    lastStart = clock.elapsed();
    const probes = [await agents.probe(node)];
    if (bestResults({ probes }).some((result) => isDown(result) || isBlackHole(result)))
      probes.push(await agents.probe(node));
    return { status, probes };
  };
  const entries = nodes.map(async (node) => {
    const agent = await ask(node);
    finished += 1;
    showProgress(`Probing the mesh: ${finished} of ${nodes.length} nodes`);
    return [node, agent] as const;
  });
  showProgress(`Probing the mesh: 0 of ${nodes.length} nodes`);
  const evidence = new Map(await Promise.all(entries));

  const update = (names: readonly string[], more: (node: string, agent: AgentEvidence) => Promise<object>) =>
    Promise.all(
      [...new Set(names)].map(async (node) => {
        const agent = evidence.get(node);
        // An agent that failed to answer would only cost another timeout.
        if (agent?.probes.at(-1)?.ok) evidence.set(node, { ...agent, ...(await more(node, agent)) });
      }),
    );
  const failed = () => failedTunnels(evidence, new Paths(evidence));
  const nodesOf = (tunnels: ReturnType<typeof failed>) => tunnels.flat().map(({ node }) => node);
  for (;;) {
    const waitedMs = clock.elapsed() - lastStart;
    await update(nodesOf(failed()), async (node) => ({ laterStatus: await agents.status(node) }));
    const undecided = nodesOf(failed().filter((ends) => isUndecided(ends, waitedMs)));
    if (undecided.length === 0) return evidence;
    showProgress("Waiting for WireGuard to retry its handshakes");
    await Promise.all([
      update(undecided, async (node, { probes }) => ({ probes: [...probes, await agents.probe(node)] })),
      sleep(clock, MIN_ROUND_MS),
    ]);
  }
}
