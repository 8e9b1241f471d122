/** Checks that a mesh has converged, both from the state of its hosts and from the agents' own metrics. */
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../../errors.ts";
import type { LabHost } from "../../hosts/host.ts";
import { waitUntilConverged } from "../../probes/convergence.ts";
import { hasNewLeader } from "../../probes/failover.ts";
import { scaledTimeout } from "../../wait.ts";

/** Milliseconds. Longer than the agent's 500 ms debounce and the 1 s delay before it publishes endpoints. */
const IDLE_PERIOD = 2000;

/**
 * Counts the reconciles that change a host during an idle period, summed over all nodes. Returns undefined if
 * no agent is running. A node that tries another endpoint meanwhile is not idle, and counts as 0.
 */
export async function countIdleApplies(
  nodes: readonly LabHost[],
  signal: AbortSignal,
): Promise<number | undefined> {
  const running = nodes.filter((node) => node.alive && node.kg?.running === true);
  const count = await countApplies(running, signal);
  if (!count) return count;
  // A gateway's hold time can end at any moment after a fault. Its handover is a change that was due.
  const handovers = await Promise.all(
    running.map((node) => hasNewLeader(node, scaledTimeout(2 * IDLE_PERIOD))),
  );
  if (!handovers.includes(true)) return count;
  await timeToConverge(running, signal);
  return countApplies(running, signal);
}

async function countApplies(running: readonly LabHost[], signal: AbortSignal): Promise<number | undefined> {
  const before = await Promise.all(running.map(counters));
  await sleep(IDLE_PERIOD, undefined, { signal });
  const after = await Promise.all(running.map(counters));
  const counts = after.map(({ applies, attempts }, index) =>
    attempts === before[index]?.attempts
      ? (applies ?? Number.NaN) - (before[index]?.applies ?? Number.NaN)
      : 0,
  );
  const known = counts.filter((count) => !Number.isNaN(count));
  return known.length === 0 ? undefined : known.reduce((sum, count) => sum + count, 0);
}

async function counters(node: LabHost) {
  const { status, body } = await (await node.prober()).http("http://127.0.0.1:1107/metrics");
  const read = (name: string) => (status === 200 ? readCounter(body, name) : undefined);
  return { applies: read("kilomesh_applies_total"), attempts: read("kilomesh_endpoint_attempts_total") };
}

/** Reads an unlabelled counter from the Prometheus text format. */
export function readCounter(text: string, name: string): number | undefined {
  const line = text.split("\n").find((candidate) => candidate.startsWith(`${name} `));
  return line === undefined ? undefined : Number(line.slice(name.length + 1));
}

/** Milliseconds until the last change on any running host, or undefined if they still change after 30 s. */
export async function timeToConverge(
  hosts: readonly LabHost[],
  signal: AbortSignal,
): Promise<number | undefined> {
  try {
    return await waitUntilConverged(
      hosts.filter((host) => host.alive),
      { signal },
    );
  } catch (error) {
    if (error instanceof LabError && error.code === "timeout") return undefined;
    throw error;
  }
}
