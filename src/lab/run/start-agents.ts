/** kg and pods on every node of a scenario, as it comes up. */
import type { Daemon } from "../daemon.ts";
import { LabError } from "../errors.ts";
import type { LabHost } from "../host.ts";
import type { Lab } from "../lab.ts";
import { lastWords } from "../last-words.ts";
import { podNames, type RunPlan } from "../scenario/file/index.ts";

export interface StartOptions {
  readonly wireguard: "userspace" | "kernel";
  /** Ends the wait. */
  readonly signal: AbortSignal;
}

/**
 * Starts kg on every node, and attaches its pods by what kg has written for CNI.
 * @throws LabError `process` with its last words when a kg ends meanwhile, e.g. for a flag that it does not know
 */
export async function startAgents(
  lab: Lab,
  plan: RunPlan,
  { wireguard, signal }: StartOptions,
): Promise<void> {
  const isSaid = plan.kgFlags.some((flag) => flag.startsWith("--wireguard="));
  const common = [...plan.kgFlags, ...(isSaid ? [] : [`--wireguard=${wireguard}`])];
  const agents = lab.nodes.map((node) => {
    const flags = [...common, ...(plan.ownFlags.get(node.name) ?? [])];
    return { node, started: node.startKg({ flags }) };
  });
  const pods = lab.nodes.flatMap((node) =>
    podNames(node.name, plan.pods.get(node.name) ?? 1).map((name) =>
      node.addPod(name, plan.patience, signal),
    ),
  );
  const all = Promise.all([...agents.map(({ started }) => started), ...pods]);
  await Promise.race([all, ...agents.map(({ node, started }) => failWithIt(node, started))]);
}

/** Never resolves. */
async function failWithIt(node: LabHost, started: Promise<Daemon>): Promise<never> {
  const status = await (await started).ended;
  throw new LabError(
    "process",
    `cannot go on: kg on ${node.name} has ended with status ${status}\n${lastWords(node)}`,
  );
}
