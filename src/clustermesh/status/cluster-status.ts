/** Builds the status of one member cluster. */
import { parsePrefix } from "../../ip/index.ts";
import { CONFIRM_REMOVAL } from "../api/names.ts";
import { BLOCK_REASONS } from "../api/reasons.ts";
import type { ClusterEntry, ClusterStatus, Condition, StatusProblem, TargetStatus } from "../api/types.ts";
import type { MemberPlan, Problem } from "../plan/model.ts";
import { buildCondition, findCondition, formatTime, truncateMessage } from "./conditions.ts";
import type { ConditionState, PairSyncStatus, StatusInput } from "./input.ts";
import { credentialProblems, reachability, readiness } from "./readiness.ts";
import { clusterServicesCondition } from "./services.ts";

const NOT_CONTACTED: ConditionState = {
  status: "Unknown",
  reason: "NotCheckedYet",
  message: "it has not been contacted yet",
};

/** Values that are not known, for example just after a restart, are taken from the previous status. */
export function clusterStatus(entry: ClusterEntry, input: StatusInput): ClusterStatus {
  const { mesh, plan } = input;
  const previous = mesh.status?.clusters?.find(({ name }) => name === entry.name);
  const member = plan.members.find(({ name }) => name === entry.name);
  const exported = member?.exported;
  const roles = exported ?? previous;
  const targets = (mesh.spec?.clusters ?? [])
    .filter(({ name }) => name !== entry.name)
    .map(({ name }) => ({ name, sync: input.syncStatusOf(entry.name, name) }));
  const peerCounts = targets.flatMap(({ sync }) => sync?.upToDate ?? []);
  const problems = member?.exported && groupProblems(problemsOf(member, input));
  return {
    name: entry.name,
    registeredPeers: peerCounts.length === 0 ? (previous?.registeredPeers ?? 0) : Math.min(...peerCounts),
    skippedNodes: exported?.skipped.length ?? previous?.skippedNodes ?? 0,
    ...omitEmpty("networks", claimedNetworks(entry, previous, input)),
    ...omitEmpty("anchor", roles?.anchor),
    ...omitEmpty("leaders", roles?.leaders),
    conditions: [
      readyCondition(readiness(entry.name, member, input), previous, input),
      reachableCondition(entry.name, previous, input),
      ...clusterServicesCondition(entry.name, previous, input),
    ],
    ...omitEmpty("problems", problems ?? previous?.problems),
    targets: targets.map(({ name, sync }) => targetStatus(name, sync, previous)),
  };
}

/** In canonical form, so that claims can be compared as strings. A blocked mesh makes no new claims. */
function claimedNetworks(
  { allowedNetworks }: ClusterEntry,
  previous: ClusterStatus | undefined,
  { mesh, plan }: StatusInput,
): readonly string[] | undefined {
  if (mesh.metadata.deletionTimestamp !== undefined) return undefined;
  if (plan.blocked !== undefined) return previous?.networks;
  return allowedNetworks.map((text) => parsePrefix(text)?.text ?? text);
}

/**
 * A ready cluster stays ready while Peers are being written, or every node that joins would trigger an alert.
 * After a restart, the previous condition is kept until the cluster has been checked.
 */
function readyCondition(
  state: ConditionState,
  previous: ClusterStatus | undefined,
  input: StatusInput,
): Condition {
  const last = findCondition(previous, "Ready");
  const isUnchecked = state.reason === "NotCheckedYet";
  if (last?.status === "True" && (isUnchecked || state.reason === "WritingPeers")) return last;
  if (last !== undefined && isUnchecked && !(last.reason in BLOCK_REASONS)) return last;
  return buildCondition("Ready", state, previous, input);
}

function reachableCondition(
  name: string,
  previous: ClusterStatus | undefined,
  input: StatusInput,
): Condition {
  const state = reachability(input.connectionOf(name), input.now);
  const last = findCondition(previous, "Reachable");
  if (state === undefined && last !== undefined) return last;
  return buildCondition("Reachable", state ?? NOT_CONTACTED, previous, input);
}

/** A controller that found nothing to write does not know when the Peers were synced, and keeps that time. */
function targetStatus(
  name: string,
  sync: PairSyncStatus | undefined,
  previous: ClusterStatus | undefined,
): TargetStatus {
  const last = previous?.targets?.find((target) => target.name === name);
  if (sync === undefined) return last ?? { name, peers: 0 };
  const { heldBack, syncedAt, error } = sync;
  return {
    name,
    peers: sync.upToDate,
    ...omitEmpty("synced", syncedAt === undefined ? last?.synced : formatTime(syncedAt)),
    ...omitEmpty("held", heldBack === 0 ? undefined : heldBack),
    ...omitEmpty("error", error === undefined ? undefined : truncateMessage(error)),
  };
}

function* problemsOf(member: MemberPlan, input: StatusInput): Iterable<Problem> {
  yield* member.warnings;
  yield* member.exported?.skipped ?? [];
  yield* credentialProblems(input.connectionOf(member.name), input.now);
  for (const [target, { problems }] of member.targets) {
    yield* problems;
    const sync = input.syncStatusOf(member.name, target);
    yield* sync?.conflicts ?? [];
    if (sync !== undefined && sync.heldBack > 0) yield postponedRemoval(member, target, sync.heldBack);
  }
}

/** With a wrong kubeconfig, the message must not suggest removing the Peers of the right cluster. */
function postponedRemoval({ name, mismatchedNetworks }: MemberPlan, target: string, count: number): Problem {
  const until =
    mismatchedNetworks === undefined
      ? `until a later Node list confirms their removal; annotate the ClusterMesh with ${CONFIRM_REMOVAL}=${name} to remove them now`
      : `while no node of ${name} has a pod CIDR in its allowedNetworks; correct its kubeconfig or its allowedNetworks`;
  return { reason: "RemovalHeld", message: `${count} Peers in ${target} are kept ${until}` };
}

/**
 * Groups problems by reason. A problem that occurs in several targets counts once. Reasons and messages are
 * chosen in sort order, so that the order of the nodes does not change the status.
 */
function groupProblems(problems: Iterable<Problem>): StatusProblem[] {
  const byReason = new Map<string, Map<string, number>>();
  for (const { reason, message, count = 1 } of problems) {
    const counts = byReason.get(reason) ?? new Map<string, number>();
    byReason.set(reason, counts.set(message, Math.max(count, counts.get(message) ?? 0)));
  }
  return [...byReason]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([reason, counts]) => ({
      reason,
      count: [...counts.values()].reduce((sum, count) => sum + count),
      message: truncateMessage([...counts.keys()].sort()[0] ?? ""),
    }));
}

/** Omits undefined values and empty lists, so that the status compares equal to its stored copy. */
function omitEmpty<Name extends string, Value>(
  name: Name,
  value: Value | undefined,
): Partial<Record<Name, Value>> {
  const isEmpty = value === undefined || (Array.isArray(value) && value.length === 0);
  return isEmpty ? {} : ({ [name]: value } as Record<Name, Value>);
}
