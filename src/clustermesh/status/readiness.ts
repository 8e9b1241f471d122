/** Whether the Peers of one member stand where they should: the first thing that is wrong, the cause before what follows from it. */
import { CLUSTERMESH_ENDPOINT } from "../api/names.ts";
import type { MemberPlan } from "../plan/model.ts";
import type { Finding } from "./conditions.ts";
import type { StatusInput } from "./input.ts";
import { isHeard, reachability } from "./sight.ts";

/** `isPassing`: nothing is wrong, but not everything is done or known. */
export interface Readiness extends Finding {
  readonly isPassing?: boolean | undefined;
}

const NOT_CHECKED: Readiness = notReady("NotCheckedYet", "nothing is known of it yet", true);
const WRITING: Readiness = notReady("WritingPeers", "its Peers are being written", true);
const REMOVING: Readiness = notReady("RemovingPeers", "its Peers are being removed");
const DONE: Readiness = {
  status: "True",
  reason: "Reconciled",
  message: "its Peers stand in the other clusters",
};

/** Of the member of this name; `member` is undefined where the plan has none, as in a mesh that waits. */
export function readinessOf(name: string, member: MemberPlan | undefined, input: StatusInput): Readiness {
  const { mesh, plan, now } = input;
  if (mesh.metadata.deletionTimestamp !== undefined) return REMOVING;
  if (plan.blocked !== undefined) return notReady(plan.blocked.reason, plan.blocked.message);
  const reached = reachability(input.sightOf(name), now);
  if (reached?.status === "False") return reached;
  if (reached === undefined || member?.exported === undefined) return NOT_CHECKED;
  return sourceTrouble(member) ?? targetTrouble(member, input);
}

/** A cluster that has nothing to offer. */
function sourceTrouble({ exported, targets, deserted }: MemberPlan): Readiness | undefined {
  const pairs = [...targets.values()];
  if (pairs.some(({ peers }) => peers.size > 0)) return undefined;
  const [skipped] = exported?.skipped ?? [];
  if (skipped !== undefined) {
    const count = exported?.skipped.length;
    const hint = deserted !== undefined ? "; is this another cluster's kubeconfig?" : "";
    return notReady("NoUsableNode", `none of its nodes can take part (${count})${hint}: ${skipped.message}`);
  }
  // Without a target nothing is wanted, whatever there is.
  if (pairs.length === 0) return undefined;
  const [problem] = pairs.flatMap(({ problems }) => problems);
  return problem === undefined
    ? notReady("NoNodes", "it has no nodes")
    : notReady(problem.reason, `no other cluster gets any of its Peers: ${problem.message}`);
}

/** Targets that are away, or another cluster than they should be, are not this member's fault: they are not ready themselves. */
function targetTrouble(member: MemberPlan, { plan, sightOf, workOf, now }: StatusInput): Readiness {
  const targets = [...member.targets].filter(([name]) => isHeard(sightOf(name), now));
  if (targets.length === 0) {
    const others = plan.members.filter(({ name }) => name !== member.name);
    const areAway = others.every(({ name, deserted }) => {
      return deserted !== undefined || reachability(sightOf(name), now)?.status === "False";
    });
    return areAway ? notReady("NoOtherCluster", "no other cluster can be reached") : NOT_CHECKED;
  }
  const pairs = targets.map(([target, plan]) => ({ target, plan, work: workOf(member.name, target) }));
  for (const { target, work } of pairs) {
    if (work?.error !== undefined)
      return notReady("PeersNotWritten", `cannot write into ${target}: ${work.error}`);
  }
  for (const { target, plan } of pairs) {
    if (plan.peers.size > 0) continue;
    const [problem] = plan.problems;
    const why = problem === undefined ? "" : `: ${problem.message}`;
    return notReady(problem?.reason ?? "NoUsableNode", `${target} gets none of its Peers${why}`);
  }
  for (const { target, plan, work } of pairs) {
    const conflict = work?.conflicts[0] ?? plan.problems.find(({ reason }) => reason === "Conflict");
    if (conflict !== undefined) return notReady("Conflict", `in ${target}: ${conflict.message}`);
  }
  for (const { target, plan } of pairs) {
    if (plan.isSilent !== true) continue;
    const way = `annotate nodes of one of them with ${CLUSTERMESH_ENDPOINT}`;
    return notReady("NodeNoEndpoint", `nothing connects it with ${target}: neither has an endpoint; ${way}`);
  }
  if (pairs.some(({ work }) => work === undefined)) return NOT_CHECKED;
  return pairs.every(({ work }) => work !== undefined && work.standing >= work.wanted) ? DONE : WRITING;
}

function notReady(reason: Finding["reason"], message: string, isPassing = false): Readiness {
  return { status: "False", reason, message, isPassing };
}
