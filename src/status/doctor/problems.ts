/** Turns the planner's problems into findings: those of kgctl's own plan, and those that agents report. */
import type { Problem, ProblemReason } from "../../mesh/index.ts";
import { groupProblems, type ProblemGroup, problemKey } from "../problems.ts";
import type { MeshEvidence } from "./evidence.ts";
import { type Finding, groupBy, listOf } from "./findings.ts";
import type { NodeFault } from "./hosts.ts";
import { type Advice, PROBLEM_FIXES } from "./problem-fixes.ts";

const NEWER_REASON: Advice = { severity: "warning", fix: "Upgrade kgctl, which does not know this code." };

/** kgctl plans for no host, and its own DNS says nothing about that of the nodes. */
const ONLY_FROM_AGENTS: readonly ProblemReason[] = ["host-unknown", "name-unresolved"];

/** Each agent reports these relative to itself. The live checks find the node that is wrong. */
const RELATIVE: readonly ProblemReason[] = [
  "clock-ahead",
  "clock-behind",
  "granularity-differs",
  "granularity-left-out",
];

/** What follows when a node's agent does not work. */
const AGENT_SYMPTOMS: readonly ProblemReason[] = [
  "cni-link-missing",
  "gateway-lost-state",
  "host-left-out",
  "node-late",
  "node-stale",
  "node-without-endpoint",
  "node-without-key",
];

const SUPERSEDED: Partial<Record<NodeFault["kind"], readonly ProblemReason[]>> = {
  route: ["foreign-route", "foreign-rule"],
  collision: ["foreign-route", "local-network-overlap", "route-refused"],
};

interface Reported extends ProblemGroup {
  /** Undefined for kgctl's own plan. */
  readonly reporter?: string | undefined;
}

/**
 * @param planned the problems of kgctl's own plan
 * @param faulty nodes whose agent or clock already has a finding
 * @param faults what the agents found in their kernels, which is newer and more precise than their plans
 */
export function problemFindings(
  planned: readonly Problem[],
  agents: MeshEvidence["agents"],
  faulty: ReadonlySet<string>,
  faults: readonly NodeFault[] = [],
): Finding<string>[] {
  const reported = [...agents].flatMap(([reporter, { status }]) =>
    (status.ok ? (status.value.mesh?.problems ?? []) : []).map((problem) => ({ ...problem, reporter })),
  );
  const own = groupProblems(planned).filter(({ reason }) => !ONLY_FROM_AGENTS.includes(reason));
  const problems = [...own, ...reported].filter(({ object, reason, reporter = "" }: Reported) => {
    const isSymptom = AGENT_SYMPTOMS.includes(reason) && (faulty.has(object.name) || faulty.has(reporter));
    // Agents also report nodes that are not examined, such as Windows nodes.
    const isExamined = object.kind !== "Node" || agents.has(object.name);
    const isSuperseded = faults.some(
      ({ node, kind }) => node === reporter && SUPERSEDED[kind]?.includes(reason),
    );
    return isExamined && !isSymptom && !isSuperseded && !RELATIVE.includes(reason);
  });
  const hasCause = (host: string) =>
    problems.some(
      ({ object, reason }) =>
        reason === "subnet-exhausted" ||
        (object.kind === "Node" && object.name === host && reason.startsWith("node-")),
    );
  const causes = problems.filter(
    ({ object, reason }) => reason !== "host-left-out" || !hasCause(object.name),
  );
  return groupBy<Reported>(causes, causeKey).map((group) => {
    const [{ reason, message, reporter }] = group;
    const { severity, fix } = Object.hasOwn(PROBLEM_FIXES, reason) ? PROBLEM_FIXES[reason] : NEWER_REASON;
    // Such a message may say "this host".
    const source =
      reporter === undefined ? "" : ` (reported by ${listOf(group.flatMap((p) => p.reporter ?? []))})`;
    return {
      code: reason,
      severity,
      objects: group.map(({ object }) => object),
      cause: `${message}${source}`,
      fix,
    };
  });
}

/** Every node that shares an endpoint has a problem of its own, but they are one cause. */
function causeKey(problem: ProblemGroup): string {
  const shared = problem.reason === "endpoint-shared" && /endpoint (\S+)/.exec(problem.message)?.[1];
  return shared || problemKey(problem);
}
