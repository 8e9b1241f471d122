import type { ApiObject } from "../cluster-objects.ts";
import { executeHere } from "../command.ts";
import type { Lab } from "../lab.ts";
import type { ProblemReport } from "./report-schema.ts";

/** The exit code of `kg plan` for a node that is not part of the mesh. It still prints a plan. */
const TAKES_NO_PART = 3;

interface PlanProblem {
  readonly object: { readonly kind: string; readonly name: string };
  readonly reason: string;
  readonly message: string;
}

/** Runs `kg plan` for every node. Returns each problem once, with the nodes that report it. */
export async function planProblems(
  lab: Lab,
  items: readonly ApiObject[],
  topologyFlags: readonly string[],
  signal: AbortSignal,
): Promise<ProblemReport[]> {
  const input = JSON.stringify({ kind: "List", apiVersion: "v1", items });
  const found = new Map<string, ProblemReport>();
  for (const node of lab.nodes) {
    const command = [
      ...lab.options.kg,
      "plan",
      "-f",
      "-",
      "--hostname",
      node.name,
      "-o",
      "json",
      ...topologyFlags,
    ];
    const { status, stdout, stderr } = await executeHere(command, { input, signal });
    const problems =
      status === 0 || status === TAKES_NO_PART
        ? (JSON.parse(stdout) as { problems?: readonly PlanProblem[] }).problems
        : [{ object: { kind: "Node", name: node.name }, reason: "no-plan", message: stderr.trim() }];
    for (const problem of problems ?? []) note(found, problem, node.name);
  }
  return [...found.values()];
}

function note(found: Map<string, ProblemReport>, problem: PlanProblem, host: string): void {
  const object = `${problem.object.kind} ${problem.object.name}`;
  const id = `${object} ${problem.reason} ${problem.message}`;
  const { reason, message } = problem;
  const known = found.get(id) ?? { object, reason, message, hosts: [] };
  known.hosts.push(host);
  found.set(id, known);
}
