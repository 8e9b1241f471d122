import type { Problem, ProblemObject, ProblemReason } from "../mesh/index.ts";

/** All problems of one object that have the same reason. */
export interface ProblemGroup {
  readonly object: ProblemObject;
  readonly reason: ProblemReason;
  readonly message: string;
}

/** Problems that leave a Peer's whole spec in use, so that it is still accepted. */
export const PEER_WARNINGS: ReadonlySet<ProblemReason> = new Set([
  "host-bits-masked",
  "name-unresolved",
  "peer-overlaps-mesh",
  "prefix-nested",
]);

/** Messages per group. The first few are enough to explain a long list of invalid entries. */
const MAX_MESSAGES = 5;

const ACRONYMS: Readonly<Record<string, string>> = { cidr: "CIDR", ip: "IP", ips: "IPs", ipv6: "IPv6" };

/** Identifies a problem across reconciles. */
export function problemKey({ object, reason }: ProblemGroup): string {
  return `${object.kind}/${object.name}/${reason}`;
}

/** Keeps the order of the input. */
export function groupProblems(problems: readonly Problem[]): ProblemGroup[] {
  const groups = new Map<string, { first: Problem; messages: string[] }>();
  for (const problem of problems) {
    const key = problemKey(problem);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, { first: problem, messages: [problem.message] });
    else group.messages.push(problem.message);
  }
  return [...groups.values()].map(({ first: { object, reason }, messages }) => {
    const shown = messages.slice(0, MAX_MESSAGES).join("; ");
    const omitted = messages.length - MAX_MESSAGES;
    return { object, reason, message: omitted > 0 ? `${shown}; and ${omitted} more` : shown };
  });
}

/** The reason as Events and conditions spell it: `node-without-pod-cidr` becomes `NodeWithoutPodCIDR`. */
export function eventReason(reason: ProblemReason): string {
  return reason
    .split("-")
    .map((word) => ACRONYMS[word] ?? `${word.slice(0, 1).toUpperCase()}${word.slice(1)}`)
    .join("");
}
