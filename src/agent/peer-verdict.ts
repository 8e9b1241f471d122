/** What the mesh makes of each Peer, in one condition, and which Peers do not say it yet. Pure. */
import { projectPeer } from "../api/index.ts";
import type { RawObject } from "../kube/index.ts";
import type { PeerObject, ProblemReason } from "../mesh/index.ts";
import { eventReason, type NamedProblem } from "./named-problems.ts";

/** As gateways and routes of Kubernetes have it: nothing that the object says is left out. Whether packets come through is told by metrics. */
export const ACCEPTED = "Accepted";

export interface Verdict {
  readonly status: "True" | "False";
  readonly reason: string;
  readonly message: string;
}

/** The condition as the API server has it; all texts are empty where there is none. */
export interface ToldVerdict {
  readonly status: string;
  readonly reason: string;
  readonly message: string;
  /** RFC 3339. */
  readonly since: string;
}

/** A Peer with what it says of itself. Without `told`, nothing is known of that, and nothing is written. */
export interface WatchedPeer extends PeerObject {
  readonly told?: ToldVerdict | undefined;
}

/** A status to write. */
export interface WantedStatus {
  readonly name: string;
  readonly uid: string | undefined;
  readonly verdict: Verdict;
  /** When `status` became what it is, if the object says the same; undefined: now. */
  readonly since: string | undefined;
}

const GOOD: Verdict = { status: "True", reason: ACCEPTED, message: "the mesh uses all that the Peer says" };

/** Reasons for which nothing of the object is left out. */
const MILD: ReadonlySet<ProblemReason> = new Set([
  "host-bits-masked",
  "name-unresolved",
  "peer-overlaps-mesh",
]);

/** Events and `kg plan` have all of it. */
const LONGEST_MESSAGE = 1_000;

/** The projection of Peers for an agent. */
export function watchedPeer(raw: RawObject): WatchedPeer {
  return { ...projectPeer(raw), told: toldVerdict(raw.status) };
}

/**
 * Conditions that say something else than the truth. Peers of clustermesh get one only when something is wrong, or was: they come by thousands, each
 * write goes to every agent, and people look at their ClusterMesh.
 */
export function wantedStatuses(view: {
  readonly problems: readonly NamedProblem[];
  readonly peers: ReadonlyMap<string, WatchedPeer>;
}): WantedStatus[] {
  const verdicts = verdictsOf(view.problems);
  return [...view.peers].flatMap(([name, { metadata, told }]): WantedStatus[] => {
    if (told === undefined) return [];
    const verdict = verdicts.get(name) ?? GOOD;
    const isUnneeded = verdict === GOOD && told.status === "" && metadata.labels !== undefined;
    if (saysAlready(told, verdict) || isUnneeded) return [];
    return [
      { name, uid: metadata.uid, verdict, since: told.status === verdict.status ? told.since : undefined },
    ];
  });
}

/** Whether the object has this condition as it is. */
export function saysAlready(told: ToldVerdict | undefined, verdict: Verdict): boolean {
  return (["status", "reason", "message"] as const).every((field) => told?.[field] === verdict[field]);
}

/** Of Peers with problems. What is left out comes before what is not. */
function verdictsOf(problems: readonly NamedProblem[]): ReadonlyMap<string, Verdict> {
  const verdicts = new Map<string, Verdict>();
  for (const { object, reason, message } of problems) {
    if (object.kind !== "Peer") continue;
    const status = MILD.has(reason) ? "True" : "False";
    const before = verdicts.get(object.name);
    if (before?.status === "False" && status === "True") continue;
    const joined = before?.status === status ? `${before.message}; ${message}` : message;
    verdicts.set(object.name, {
      status,
      reason: before?.status === status ? before.reason : eventReason(reason),
      message: joined.slice(0, LONGEST_MESSAGE),
    });
  }
  return verdicts;
}

function toldVerdict(status: unknown): ToldVerdict {
  const { conditions } = (status ?? {}) as { readonly conditions?: unknown };
  const found = (Array.isArray(conditions) ? conditions : []).find((one) => one?.type === ACCEPTED);
  const text = (field: string) => (typeof found?.[field] === "string" ? String(found[field]) : "");
  return {
    status: text("status"),
    reason: text("reason"),
    message: text("message"),
    since: text("lastTransitionTime"),
  };
}
