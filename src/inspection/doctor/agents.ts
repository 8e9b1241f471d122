/** Collects the agents' statuses and probes. */
import { type Clock, sleep } from "../../runtime/index.ts";
import {
  type AgentEvidence,
  bestResults,
  failedTunnels,
  groupBy,
  hostReport,
  isBlackHole,
  isDown,
  isUndecided,
  liveStatus,
  mayBeLossy,
  Paths,
  silentPods,
} from "../../status/doctor/index.ts";
import type { PodProbeResult, ProbeResult } from "../../status/index.ts";
import type { Agents } from "../agents/client.ts";

/** A round ends at once if the kernel refuses its packets. */
const MIN_ROUND_MS = 500;

const SENDERS_PER_NODE = 8;
const PODS_PER_SENDER = 4;

export type AgentClient = Pick<Agents, "status" | "probe" | "pingPods" | "readiness">;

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
    const isDoubtful = (result: ProbeResult) => isDown(result) || isBlackHole(result) || mayBeLossy(result);
    const host = hostReport({ probes });
    if (bestResults({ probes }).some(isDoubtful) || host?.faults.length || host?.arePodsSilent)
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
  const podProbes = pingPods(agents, evidence);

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
    if (undecided.length === 0) break;
    showProgress("Waiting for WireGuard to retry its handshakes");
    await Promise.all([
      update(undecided, async (node, { probes }) => ({ probes: [...probes, await agents.probe(node)] })),
      sleep(clock, MIN_ROUND_MS),
    ]);
  }
  const { results, errors } = await podProbes;
  return new Map(
    [...evidence].map(([node, agent]) => [
      node,
      { ...agent, podProbes: results.get(node), podProbeError: errors.get(node) },
    ]),
  );
}

/** Has each node's pods pinged from several other nodes. Returns the results and errors by sender. */
async function pingPods(agents: AgentClient, evidence: ReadonlyMap<string, AgentEvidence>) {
  const nodes = [...evidence].flatMap(([node, agent]) => {
    const pods = hostReport(agent)?.pods;
    return pods === undefined ? [] : { node, pods };
  });
  const results = new Map<string, PodProbeResult[]>();
  const errors = new Map<string, string>();
  const ask = (requests: readonly (readonly [node: string, address: string])[]) =>
    Promise.all(
      groupBy(requests, ([node]) => node).map(async (group) => {
        const [[node]] = group;
        const reply = await agents.pingPods(node, [...new Set(group.map(([, address]) => address))]);
        if (reply.ok) results.set(node, [...(results.get(node) ?? []), ...reply.value.results]);
        else errors.set(node, `cannot ping pods: ${reply.message}`);
      }),
    );
  // Nodes with adjacent names usually share a location. The other senders are spread over the cluster.
  const others = nodes.length - 1;
  const count = Math.min(others, SENDERS_PER_NODE);
  const offsets = Array.from(
    { length: count },
    (_, i) => 1 + Math.round((i * (others - 1)) / Math.max(1, count - 1)),
  );
  await ask(
    nodes.flatMap(({ pods }, index) =>
      offsets.flatMap((offset) => {
        const sender = nodes[(index + offset) % nodes.length]?.node ?? "";
        // Each sender takes other pods.
        const chosen = pods.map((_, i) => pods[(i + offset * PODS_PER_SENDER) % pods.length] ?? "");
        return chosen.slice(0, PODS_PER_SENDER).map((address) => [sender, address] as const);
      }),
    ),
  );
  await ask(
    [...results].flatMap(([sender, own]) =>
      silentPods(own).flatMap(({ node, address }) => [[sender, address] as const, [node, address] as const]),
    ),
  );
  return { results, errors };
}
