/** Formats the planner's problems for standard error, so that standard output holds only the result. */
import { type Problem, sortProblems } from "../../mesh/index.ts";
import { problemText } from "./plan-problems.ts";

const MAX_WARNINGS = 10;

/** Skips problems of the host, whose links kgctl cannot read, and CIDRs that merely have host bits set. */
export function warningsText(problems: readonly Problem[]): string[] {
  const lines = sortProblems(problems)
    .filter(({ object, reason }) => object.kind !== "Host" && reason !== "host-bits-masked")
    .map((problem) => problemText(problem));
  const more = lines.length - MAX_WARNINGS;
  const shown = more > 0 ? [...lines.slice(0, MAX_WARNINGS), `${more} more; kgctl doctor lists them`] : lines;
  return shown.map((line) => `kgctl: warning: ${line}`);
}
