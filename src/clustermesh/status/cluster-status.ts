/** What is said of one member. */
import { parsePrefix } from "../../ip/index.ts";
import type { ClusterEntry, ClusterStatus, Condition, TargetStatus } from "../api/mesh-object.ts";
import { CONFIRM_REMOVAL } from "../api/names.ts";
import { BLOCK_REASONS } from "../api/reasons.ts";
import type { MemberPlan, MeshPlan, Problem } from "../plan/model.ts";
import { ConditionMaker } from "./conditions.ts";
import type { PairWork, StatusInput } from "./input.ts";
import { optional } from "./optional.ts";
import { gathered } from "./problems.ts";
import { type Readiness, readinessOf } from "./readiness.ts";
import { credentialProblems, reachability } from "./sight.ts";
import { shortened, timeText } from "./text.ts";

/** What is not known anew, e.g. after a restart of the controller, stays as it was said last. */
export function clusterStatus(entry: ClusterEntry, input: StatusInput): ClusterStatus {
  const { mesh, plan } = input;
  const earlier = mesh.status?.clusters?.find(({ name }) => name === entry.name);
  const member = plan.members.find(({ name }) => name === entry.name);
  const exported = member?.exported;
  const works = worksOf(entry.name, input);
  const isLeaving = mesh.metadata.deletionTimestamp !== undefined;
  return {
    name: entry.name,
    registeredPeers: registeredPeers(works, earlier),
    skippedNodes: exported?.skipped.length ?? earlier?.skippedNodes ?? 0,
    ...optional("networks", isLeaving ? undefined : networksOf(entry, earlier, plan)),
    ...optional("anchor", exported === undefined ? earlier?.anchor : exported.anchor),
    ...optional("leaders", exported === undefined ? earlier?.leaders : exported.leaders),
    conditions: conditionsOf(entry.name, member, earlier, input),
    ...optional(
      "problems",
      member?.exported === undefined ? earlier?.problems : gathered(problemsOf(member, input)),
    ),
    targets: works.map((work) => targetStatus(work, earlier)),
  };
}

/** What was done for a member in another one; undefined: nothing that is known. */
interface TargetWork {
  readonly name: string;
  readonly work: PairWork | undefined;
}

/** For each other member. */
function worksOf(source: string, { mesh, workOf }: StatusInput): TargetWork[] {
  const others = (mesh.spec?.clusters ?? []).filter(({ name }) => name !== source);
  return others.map(({ name }) => ({ name, work: workOf(source, name) }));
}

function conditionsOf(
  name: string,
  member: MemberPlan | undefined,
  earlier: ClusterStatus | undefined,
  input: StatusInput,
): Condition[] {
  const { mesh, now } = input;
  const maker = new ConditionMaker(earlier?.conditions, mesh.metadata.generation, timeText(now));
  const reached = reachability(input.sightOf(name), now);
  const readiness = readinessOf(name, member, input);
  return [
    kept(maker.earlier("Ready"), readiness) ?? maker.make("Ready", readiness),
    (reached === undefined ? maker.earlier("Reachable") : undefined) ??
      maker.make(
        "Reachable",
        reached ?? { status: "Unknown", reason: "NotCheckedYet", message: "not asked yet" },
      ),
  ];
}

/**
 * Whoever is ready stays so while Peers are on their way, or each node that joins would be an alarm; and what was said before a restart holds until
 * it was looked at again.
 */
function kept(earlier: Condition | undefined, readiness: Readiness): Condition | undefined {
  if (readiness.isPassing !== true || earlier === undefined) return undefined;
  if (earlier.status === "True") return earlier;
  return readiness.reason === "NotCheckedYet" && !(earlier.reason in BLOCK_REASONS) ? earlier : undefined;
}

/** The fewest that any target has. One that was never reached says nothing. */
function registeredPeers(works: readonly TargetWork[], earlier: ClusterStatus | undefined): number {
  const counts = works.flatMap(({ work }) => work?.standing ?? []);
  return counts.length === 0 ? (earlier?.registeredPeers ?? 0) : Math.min(...counts);
}

/** A controller that found everything as wanted has nothing to say about when it came to be so: what was said before holds. */
function targetStatus({ name, work }: TargetWork, earlier: ClusterStatus | undefined): TargetStatus {
  const before = earlier?.targets?.find((target) => target.name === name);
  if (work === undefined) return before ?? { name, peers: 0 };
  const { standing, heldBack, syncedAt, error } = work;
  return {
    name,
    peers: standing,
    ...optional("synced", syncedAt === undefined ? before?.synced : timeText(syncedAt)),
    ...optional("held", heldBack === 0 ? undefined : heldBack),
    ...optional("error", error === undefined ? undefined : shortened(error)),
  };
}

function* problemsOf(member: MemberPlan, input: StatusInput): Iterable<Problem> {
  yield* member.warnings;
  yield* member.exported?.skipped ?? [];
  yield* credentialProblems(input.sightOf(member.name), input.now);
  for (const [target, { problems }] of member.targets) {
    yield* problems;
    const work = input.workOf(member.name, target);
    yield* work?.conflicts ?? [];
    if (work === undefined || work.heldBack === 0) continue;
    yield removalHeld(member.name, target, work.heldBack, member.deserted !== undefined);
  }
}

/** Who has a wrong kubeconfig must not be told how to remove the right cluster's Peers. */
function removalHeld(source: string, target: string, count: number, isDeserted: boolean): Problem {
  const way = `annotate the ClusterMesh with ${CONFIRM_REMOVAL}=${source} to remove them now`;
  const until = isDeserted
    ? `as long as no node of ${source} has a pod network of its entry; correct its kubeconfig, or its allowedNetworks`
    : `until a second look agrees; ${way}`;
  return { reason: "RemovalHeld", message: `${count} Peers in ${target} are kept ${until}` };
}

/** In the form in which all of them are compared. A mesh that waits claims no more than it had. */
function networksOf(
  { allowedNetworks }: ClusterEntry,
  earlier: ClusterStatus | undefined,
  { blocked }: MeshPlan,
): readonly string[] | undefined {
  if (blocked !== undefined) return earlier?.networks;
  return allowedNetworks.map((text) => parsePrefix(text)?.text ?? text);
}
