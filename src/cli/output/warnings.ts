/** The planner's problems as warnings, for commands whose standard output is a file. */
import { type Problem, sortProblems } from "../../mesh/index.ts";
import { problemText } from "./plan-problems.ts";
import { printable } from "./terminal.ts";

export const NO_NODES = "no node is in the mesh; kgctl doctor shows why";

const MAX_WARNINGS = 10;

/** Omits problems of the planned host itself, of which kgctl knows too little, and harmless host bits. */
export function warningsText(problems: readonly Problem[]): string {
  const lines = sortProblems(problems)
    .filter(({ object, reason }) => object.kind !== "Host" && reason !== "host-bits-masked")
    .map((problem) => printable(problemText(problem)));
  const more = lines.length - MAX_WARNINGS;
  const shown = more > 0 ? [...lines.slice(0, MAX_WARNINGS), `${more} more; kgctl doctor lists them`] : lines;
  return shown.map((line) => `kgctl: warning: ${line}\n`).join("");
}
