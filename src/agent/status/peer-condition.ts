/**
 * Decides the `Accepted` condition of Peers. It covers the spec and its routes; metrics show whether packets get
 * through. Pure.
 *
 * The holder of the Lease writes what it sees. If that leaves a Peer accepted although some host cannot apply it,
 * that host rejects it in a message that names the host. Such a report stands until the host withdraws it or
 * leaves the mesh, or the holder finds a reason of its own.
 */
import { projectPeer } from "../../api/index.ts";
import type { RawObject } from "../../kube/index.ts";
import type { PeerObject } from "../../mesh/index.ts";
import { eventReason, PEER_WARNINGS, type ProblemGroup } from "../../status/index.ts";

export const ACCEPTED = "Accepted";

/** Events and `kg plan` have the full text. */
const MAX_MESSAGE_LENGTH = 1_000;

/** The rejections that depend on a host's own addresses, networks, routes or learned endpoints. */
const HOST_REASONS: ReadonlySet<string> = new Set(
  (["gateway-is-own", "peer-over-underlay", "route-refused", "route-to-endpoint"] as const).map(eventReason),
);

interface Condition {
  readonly status: string;
  readonly reason: string;
  readonly message: string;
}

const NO_PROBLEMS: Condition = {
  status: "True",
  reason: ACCEPTED,
  message: "the Peer's spec is fully applied",
};

export interface WatchedPeer extends PeerObject {
  /** As the API server has it, with empty strings if it is not set. Undefined disables status writes. */
  readonly condition?: (Condition & { readonly lastTransitionTime: string }) | undefined;
}

export interface StatusUpdate {
  readonly name: string;
  readonly uid: string | undefined;
  readonly condition: Condition;
  /** The update is void once another agent has changed this condition. */
  readonly replaces: Condition;
  /** The existing time, if `status` does not change. */
  readonly lastTransitionTime: string | undefined;
}

/** The reflector's projection of a Peer. */
export function watchedPeer(raw: RawObject): WatchedPeer {
  const { conditions } = (raw.status ?? {}) as { readonly conditions?: unknown };
  const accepted = (Array.isArray(conditions) ? conditions : []).find((entry) => entry?.type === ACCEPTED);
  const text = (field: string): string => (typeof accepted?.[field] === "string" ? accepted[field] : "");
  const condition = {
    status: text("status"),
    reason: text("reason"),
    message: text("message"),
    lastTransitionTime: text("lastTransitionTime"),
  };
  return { ...projectPeer(raw), condition };
}

/**
 * The conditions that the holder of the Lease has to write.
 * @param members the nodes in the mesh
 */
export function statusUpdates(
  problems: readonly ProblemGroup[],
  peers: ReadonlyMap<string, WatchedPeer>,
  members: readonly string[],
): StatusUpdate[] {
  const conditions = problemConditions(problems.filter(({ reason }) => reason !== "route-refused"));
  return updatesFor(peers, (name, current) => {
    const condition = conditions.get(name) ?? NO_PROBLEMS;
    const reporter = reporterOf(current);
    const isLeftToHost = reporter !== undefined && members.includes(reporter);
    return isLeftToHost && condition.status === "True" ? undefined : condition;
  });
}

/** The reports that this host has to make, change or withdraw. */
export function hostStatusUpdates(
  problems: readonly ProblemGroup[],
  peers: ReadonlyMap<string, WatchedPeer>,
  hostname: string,
): StatusUpdate[] {
  const conditions = problemConditions(problems);
  return updatesFor(peers, (name, current) => {
    const condition = conditions.get(name) ?? NO_PROBLEMS;
    const isOwn = reporterOf(current) === hostname;
    if (!HOST_REASONS.has(condition.reason)) return isOwn ? condition : undefined;
    const isRejectedByOther = current.status === "False" && !isOwn;
    return isRejectedByOther ? undefined : { ...condition, message: onHost(hostname, condition.message) };
  });
}

export function onHost(hostname: string, message: string): string {
  return `on Node ${hostname}: ${message}`;
}

/** The host that wrote the condition, unless it is from the holder of the Lease. */
export function reporterOf(condition: Condition | undefined): string | undefined {
  return condition?.status === "False" ? /^on Node (\S+): /.exec(condition.message)?.[1] : undefined;
}

/** @param desired gives undefined to leave a Peer's condition as it is */
function updatesFor(
  peers: ReadonlyMap<string, WatchedPeer>,
  desired: (name: string, current: Condition) => Condition | undefined,
): StatusUpdate[] {
  const updates: StatusUpdate[] = [];
  for (const [name, { metadata, condition: current }] of peers) {
    const condition = current && desired(name, current);
    if (current === undefined || condition === undefined || isSameCondition(current, condition)) continue;
    // Only ClusterMesh Peers keep labels in the projection. There can be thousands, and the ClusterMesh has
    // its own status, so they get no condition until they have a problem.
    if (condition === NO_PROBLEMS && current.status === "" && metadata.labels !== undefined) continue;
    const lastTransitionTime = current.status === condition.status ? current.lastTransitionTime : undefined;
    updates.push({ name, uid: metadata.uid, condition, replaces: current, lastTransitionTime });
  }
  return updates;
}

/**
 * The message of a valid Peer is not compared. Versions word it differently, and during a rollout their
 * agents would take turns with the Lease and keep rewriting every Peer.
 */
export function isSameCondition(a: Condition | undefined, b: Condition): boolean {
  return (
    a?.status === b.status && a.reason === b.reason && (b.reason === ACCEPTED || a.message === b.message)
  );
}

/** By Peer name. Rejections take precedence over warnings. */
function problemConditions(problems: readonly ProblemGroup[]): ReadonlyMap<string, Condition> {
  const conditions = new Map<string, Condition>();
  for (const { object, reason, message } of problems) {
    if (object.kind !== "Peer") continue;
    const status = PEER_WARNINGS.has(reason) ? "True" : "False";
    const previous = conditions.get(object.name);
    if (previous?.status === "False" && status === "True") continue;
    const isMerged = previous?.status === status;
    conditions.set(object.name, {
      status,
      reason: isMerged ? previous.reason : eventReason(reason),
      message: (isMerged ? `${previous.message}; ${message}` : message).slice(0, MAX_MESSAGE_LENGTH),
    });
  }
  return conditions;
}
