/** Excerpts from the agents' logs, for error messages. */
import { LabError } from "../../errors.ts";
import type { LabHost } from "../../hosts/host.ts";
import type { Lab } from "../../lab.ts";

export function agentLogs(nodes: readonly LabHost[]): string {
  return nodes.map((node) => `--- kg on ${node.name}${state(node)}\n${logTail(node)}`).join("\n");
}

/** Appends the agents' logs to a failure, because they usually explain it better than a timeout does. */
export async function withAgentLogs<T>(lab: Pick<Lab, "nodes">, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof LabError)) throw error;
    throw new LabError(error.code, `${error.message}\n${agentLogs(lab.nodes)}`, { cause: error });
  }
}

/** The last two lines, truncated so that a stack trace does not fill the screen. */
export function logTail(node: LabHost): string {
  const lines = node.kg?.tail(2).split("\n") ?? [];
  return lines.map((line) => line.slice(0, 300)).join("\n");
}

function state(node: LabHost): string {
  if (node.kg === undefined) return " (not started)";
  return node.kg.running ? "" : " (exited)";
}
