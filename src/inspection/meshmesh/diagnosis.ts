/** Turns what `kgctl meshmesh doctor` has read into a report. No I/O. */
import type { ClusterStatus, MeshStatus, Problem } from "../../meshmesh/model/index.ts";
import { shellQuote } from "../../text/index.ts";

export interface Evidence {
  readonly status: MeshStatus | undefined;
  readonly podRuns: boolean;
  /** What kgctl found by itself, because a pod that does not run cannot report it. */
  readonly problems: readonly Problem[];
  /** Why each check that could not run did not. */
  readonly unchecked: readonly string[];
}

/** What a connection to another cluster needs, in order. */
type Step = "record" | "admission" | "entry" | "link";

interface PeerReport {
  readonly name: string;
  /** Null for an entry without a record. */
  readonly key: string | null;
  readonly state: "connected" | "broken" | "unchecked";
  /** The first step that is broken or unchecked. */
  readonly step?: Step;
  readonly reason?: string;
}

export interface Report {
  readonly result: "healthy" | "incomplete" | "warning" | "error";
  readonly problems: readonly Problem[];
  /** Leaves out clusters that left or were evicted. Empty if no pod runs, because nothing current is known. */
  readonly peers: readonly PeerReport[];
  readonly unchecked: readonly string[];
}

export function diagnose({ status, podRuns, ...evidence }: Evidence, ignore: readonly string[]): Report {
  const reported = status?.problems ?? [];
  const isReported = ({ code, cluster }: Problem) =>
    reported.some((other) => other.code === code && other.cluster === cluster);
  const all = [...evidence.problems.filter((problem) => !isReported(problem)), ...reported];
  const peers = status && podRuns ? peersOf(status) : [];
  for (const { name, key, state, step, reason } of peers) {
    // The pod waits before it reports a failure that may pass, but the report must not call that healthy.
    const isExplained = all.some(
      ({ cluster, severity }) =>
        cluster === name || (severity === "error" && (!cluster || status?.phase !== "accepted")),
    );
    if (state !== "broken" || isExplained) continue;
    const fix =
      key === null
        ? `If that cluster is gone, run \`kgctl meshmesh evict ${shellQuote(name)}\`.`
        : `If this lasts, read the pod's log, and run \`kgctl meshmesh doctor\` in ${name}.`;
    all.push({
      code: "not-connected",
      severity: "warning",
      cluster: name,
      message: `${step}: ${reason}`,
      fix,
    });
  }
  const problems = all
    .filter(({ code }) => !ignore.includes(code))
    .sort((a, b) => Number(b.severity === "error") - Number(a.severity === "error"));
  const unchecked = [
    ...evidence.unchecked,
    ...peers.filter(({ state }) => state === "unchecked").map(({ name, reason }) => `${name}: ${reason}`),
  ];
  const result = problems[0]?.severity ?? (unchecked.length > 0 ? "incomplete" : "healthy");
  return { result, problems, peers, unchecked };
}

function peersOf(status: MeshStatus): PeerReport[] {
  if (status.phase === "left" || status.phase === "evicted") return [];
  return [
    ...status.clusters
      .filter(({ admission }) => admission !== "left" && admission !== "evicted")
      .map((cluster) => ({
        name: cluster.record.name,
        key: cluster.record.key,
        ...progressOf(status, cluster),
      })),
    ...status.orphans.map((name) => ({
      name,
      key: null,
      ...broken("record", "it has an entry, but no record"),
    })),
  ];
}

type Progress = Omit<PeerReport, "name" | "key">;

const broken = (step: Step, reason: string): Progress => ({ state: "broken", step, reason });
const unchecked = (step: Step, reason: string): Progress => ({ state: "unchecked", step, reason });

function progressOf(
  { phase, dryRun }: MeshStatus,
  { record, admission, entry, link }: ClusterStatus,
): Progress {
  if (!record.endpoint) return broken("record", "it publishes no endpoint");
  if (admission !== "accepted") return broken("admission", `it is ${admission}`);
  if (phase !== "accepted") return broken("admission", `this cluster is ${phase}`);
  if (entry === "foreign") return broken("entry", "another field manager owns its entry");
  if (entry !== "written") {
    return dryRun
      ? unchecked("entry", "a dry run writes no entry")
      : broken("entry", "its entry is not written yet");
  }
  if (!link) return unchecked("link", "the link has not been probed yet");
  return link.ok ? { state: "connected" } : broken("link", `it fails at ${link.failedAt}: ${link.reason}`);
}
