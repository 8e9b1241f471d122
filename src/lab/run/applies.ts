/** Checks that a mesh has converged, both from the state of its hosts and from the agents' own metrics. */
import { setTimeout as sleep } from "node:timers/promises";
import type { LabHost } from "../host.ts";

/** Milliseconds. Longer than the agent's 500 ms debounce and the 1 s delay before it publishes endpoints. */
const REST = 2000;

/**
 * Counts the reconciles that change a host during an idle period, summed over all nodes. Returns undefined if
 * no agent is running.
 */
export async function appliesAtRest(
  nodes: readonly LabHost[],
  signal: AbortSignal,
): Promise<number | undefined> {
  const running = nodes.filter((node) => node.alive && node.kg?.running === true);
  const before = await Promise.all(running.map(applies));
  await sleep(REST, undefined, { signal });
  const after = await Promise.all(running.map(applies));
  const counts = after.map((count, index) => (count ?? Number.NaN) - (before[index] ?? Number.NaN));
  const known = counts.filter((count) => !Number.isNaN(count));
  return known.length === 0 ? undefined : known.reduce((sum, count) => sum + count, 0);
}

async function applies(node: LabHost): Promise<number | undefined> {
  const { status, body } = await (await node.prober()).http("http://127.0.0.1:1107/metrics");
  return status === 200 ? readCounter(body, "kilomesh_applies_total") : undefined;
}

/** Reads an unlabelled counter from the Prometheus text format. */
export function readCounter(text: string, name: string): number | undefined {
  const line = text.split("\n").find((candidate) => candidate.startsWith(`${name} `));
  return line === undefined ? undefined : Number(line.slice(name.length + 1));
}
