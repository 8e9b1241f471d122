/** Sets up a scenario in a running lab: its agents, pods and additional objects. */
import type { Daemon } from "../daemon.ts";
import { LabError } from "../errors.ts";
import type { LabHost } from "../host.ts";
import type { Lab } from "../lab.ts";
import { lastWords } from "../last-words.ts";
import { podNames, type RunPlan } from "../scenario/file/index.ts";

export interface StartOptions {
  readonly wireguard: "userspace" | "kernel";
  readonly signal: AbortSignal;
}

/**
 * Starts kg on every node, and attaches the pods with the CNI configuration that it writes.
 *
 * @throws LabError `process`, with the end of the log, if an agent exits meanwhile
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

async function failWithIt(node: LabHost, started: Promise<Daemon>): Promise<never> {
  const status = await (await started).ended;
  throw new LabError("process", `kg on ${node.name} exited with status ${status}\n${lastWords(node)}`);
}
