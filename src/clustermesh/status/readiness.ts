/** Evaluates the health of one member cluster: its `Reachable` and `Ready` conditions, and its credential. */
import { CLUSTERMESH_ENDPOINT } from "../api/names.ts";
import type { MemberPlan, Problem } from "../plan/model.ts";
import { formatTime } from "./conditions.ts";
import type { ClusterConnectionStatus, ConditionState, StatusInput } from "./input.ts";

/** Broken watches reconnect within seconds. This is the timeout that Kilo's agents use for nodes. */
const UNREACHABLE_AFTER_SECONDS = 60;

/** Keeps a credential with a long lifetime from causing a warning for months. */
const MAX_EXPIRY_WARNING_SECONDS = 7 * 86_400;

/** The state of the `Reachable` condition, or undefined while it is unknown. */
export function reachability(
  connection: ClusterConnectionStatus | undefined,
  now: number,
): ConditionState | undefined {
  if (connection === undefined) return undefined;
  const { live, lastContactAt, error, credentialExpiresAt } = connection;
  if (live || (lastContactAt !== undefined && now - lastContactAt < UNREACHABLE_AFTER_SECONDS)) {
    return { status: "True", reason: "ClusterReached", message: "its nodes are being watched" };
  }
  if (lastContactAt === undefined && error === undefined) return undefined;
  if (credentialExpiresAt !== undefined && credentialExpiresAt <= now) {
    const message = `its credential expired at ${formatTime(credentialExpiresAt)}; join it again (kgctl clustermesh join)`;
    return { status: "False", reason: "CredentialExpired", message };
  }
  const since =
    lastContactAt === undefined ? "never reached" : `unreachable since ${formatTime(lastContactAt)}`;
  const message = error === undefined ? since : `${since}: ${error.message}`;
  return { status: "False", reason: error?.reason ?? "ClusterUnreachable", message };
}

/**
 * Credentials are renewed halfway through their lifetime, so one that reaches its last quarter needs
 * attention. The warning starts at most a week before it expires.
 */
export function credentialProblems(connection: ClusterConnectionStatus | undefined, now: number): Problem[] {
  const { credentialIssuedAt: issuedAt, credentialExpiresAt: expiresAt } = connection ?? {};
  if (expiresAt === undefined || expiresAt <= now) return [];
  const quarter = issuedAt === undefined ? Number.POSITIVE_INFINITY : (expiresAt - issuedAt) / 4;
  if (expiresAt - now >= Math.min(quarter, MAX_EXPIRY_WARNING_SECONDS)) return [];
  return [{ reason: "CredentialEnds", message: `its credential expires at ${formatTime(expiresAt)}` }];
}

const NOT_CHECKED = notReady("NotCheckedYet", "it has not been checked yet");
const WRITING = notReady("WritingPeers", "its Peers are being written");
const REMOVING = notReady("RemovingPeers", "its Peers are being removed");
const RECONCILED: ConditionState = {
  status: "True",
  reason: "Reconciled",
  message: "its Peers are up to date in the other clusters",
};

/**
 * The state of a cluster's `Ready` condition. It reports the first failed check, and checks causes before
 * their effects.
 * @param member Undefined if the mesh is blocked.
 */
export function readiness(name: string, member: MemberPlan | undefined, input: StatusInput): ConditionState {
  const { mesh, plan, now } = input;
  if (mesh.metadata.deletionTimestamp !== undefined) return REMOVING;
  if (plan.blocked !== undefined) return notReady(plan.blocked.reason, plan.blocked.message);
  const reachable = reachability(input.connectionOf(name), now);
  if (reachable?.status === "False") return reachable;
  if (reachable === undefined || member?.exported === undefined) return NOT_CHECKED;
  return checkSource(member) ?? checkTargets(member, input);
}

/** Explains why no target gets any Peer of this cluster, if that is the case. */
function checkSource({ exported, targets, mismatchedNetworks }: MemberPlan): ConditionState | undefined {
  const pairs = [...targets.values()];
  if (pairs.some(({ peers }) => peers.size > 0)) return undefined;
  const skipped = exported?.skipped ?? [];
  if (skipped[0] !== undefined) {
    const hint = mismatchedNetworks !== undefined ? "; is this another cluster's kubeconfig?" : "";
    return notReady(
      "NoUsableNode",
      `all of its nodes are skipped (${skipped.length})${hint}: ${skipped[0].message}`,
    );
  }
  // Without targets there are no desired Peers, even if the cluster has usable nodes.
  if (pairs.length === 0) return undefined;
  const [problem] = pairs.flatMap(({ problems }) => problems);
  return problem === undefined
    ? notReady("NoNodes", "it has no nodes")
    : notReady(problem.reason, `no other cluster gets any of its Peers: ${problem.message}`);
}

/** Ignores unreachable and mismatched targets, which report that in their own conditions. */
function checkTargets(member: MemberPlan, input: StatusInput): ConditionState {
  const reachableStatus = (name: string) => reachability(input.connectionOf(name), input.now)?.status;
  const pairs = [...member.targets]
    .filter(([target]) => reachableStatus(target) === "True")
    .map(([target, plan]) => ({ target, plan, sync: input.syncStatusOf(member.name, target) }));
  if (pairs.length === 0) {
    const isAlone = input.plan.members.every(({ name, mismatchedNetworks }) => {
      return name === member.name || mismatchedNetworks !== undefined || reachableStatus(name) === "False";
    });
    return isAlone ? notReady("NoOtherCluster", "no other cluster can be reached") : NOT_CHECKED;
  }
  for (const { target, sync } of pairs) {
    if (sync?.error === undefined) continue;
    return notReady("PeersNotWritten", `cannot write to ${target}: ${sync.error}`);
  }
  for (const { target, plan } of pairs) {
    if (plan.peers.size > 0) continue;
    const [problem] = plan.problems;
    const cause = problem === undefined ? "" : `: ${problem.message}`;
    return notReady(problem?.reason ?? "NoUsableNode", `${target} gets none of its Peers${cause}`);
  }
  for (const { target, plan, sync } of pairs) {
    const conflict = sync?.conflicts[0] ?? plan.problems.find(({ reason }) => reason === "Conflict");
    if (conflict !== undefined) return notReady("Conflict", `in ${target}: ${conflict.message}`);
  }
  for (const { target, plan } of pairs) {
    if (plan.hasNoEndpoints !== true) continue;
    const advice = `annotate nodes of one of them with ${CLUSTERMESH_ENDPOINT}`;
    return notReady(
      "NodeNoEndpoint",
      `cannot connect to ${target}: neither cluster has an endpoint; ${advice}`,
    );
  }
  if (pairs.some(({ sync }) => sync === undefined)) return NOT_CHECKED;
  return pairs.every(({ sync }) => sync !== undefined && sync.upToDate >= sync.desired)
    ? RECONCILED
    : WRITING;
}

function notReady(reason: ConditionState["reason"], message: string): ConditionState {
  return { status: "False", reason, message };
}
