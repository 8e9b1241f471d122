/** The report of `kgctl doctor`, as `-o json` prints it, and the codes of its findings. */
import { compareBytes, type ProblemObject } from "../../mesh/index.ts";

/** Incremented when a field is removed or changes its meaning. Adding a field keeps the version. */
export const REPORT_VERSION = 1;

/** The codes of the live checks. They are public, and the planner's problem reasons are codes too. */
export const FINDING_CODES = [
  "agent-api-error",
  "agent-missing",
  "agent-permission-missing",
  "agent-unreachable",
  "agent-unready",
  "api-unreachable",
  "barrier-drops",
  "bridge-netfilter-off",
  "cilium-setting",
  "clock-skew",
  "clustermesh-not-ready",
  "clusterset-dns",
  "compatibility-mixed",
  "crd-missing",
  "credential-expired",
  "credential-expiring",
  "failover-messages-blocked",
  "failover-port-unavailable",
  "failover-probes-blocked",
  "forwarding-disabled",
  "forwarding-dropped",
  "gateway-replaced",
  "granularity-mixed",
  "ipip-blocked",
  "keepalive-missing",
  "kilo-agent",
  "neighbour-unreachable",
  "network-collision",
  "network-unavailable",
  "no-handshake",
  "packet-loss",
  "path-mtu",
  "peer-no-handshake",
  "pod-link-down",
  "pod-traffic-dropped",
  "pods-unreachable",
  "policies-unenforced",
  "route-diverted",
  "service-conflict",
  "service-endpoints-left-out",
  "service-export-invalid",
  "service-failed",
  "service-no-endpoints",
  "service-pending",
  "services-not-ready",
  "standby-not-ready",
  "subnet-mixed",
  "topology-label-mixed",
  "tunnel-no-reply",
  "tunnel-relayed",
  "user-permission-missing",
  "version-mixed",
] as const;

export type FindingCode = (typeof FINDING_CODES)[number];

export const CHECKS = [
  "objects",
  "agents",
  "clocks",
  "paths",
  "forwarding",
  "permissions",
  "credentials",
] as const;

export type Check = (typeof CHECKS)[number];

/** An error means that traffic fails or is about to. After a warning, the mesh still works. */
export type Severity = "error" | "warning";

export interface FindingObject {
  readonly kind:
    | ProblemObject["kind"]
    | "APIServer"
    | "ClusterMesh"
    | "ConfigMap"
    | "CustomResourceDefinition"
    | "NetworkPolicy"
    | "ServiceAccount"
    | "ServiceExport"
    | "ServiceImport"
    | "User"
    | "ValidatingWebhookConfiguration";
  readonly name: string;
}

export interface Finding<Code extends string = FindingCode> {
  readonly code: Code;
  readonly severity: Severity;
  /** Several if they share the cause. */
  readonly objects: readonly FindingObject[];
  readonly cause: string;
  readonly fix: string;
  /** Measured values, for scripts. docs/reference/doctor.md lists them by code. */
  readonly details?: Readonly<Record<string, string | number | readonly string[]>> | undefined;
}

/** Something that could not be checked, and may therefore hide a finding. */
export interface Unchecked {
  readonly checks: readonly Check[];
  /** Empty if it concerns the whole cluster. */
  readonly nodes: readonly string[];
  readonly reason: string;
}

export interface DoctorReport {
  readonly version: typeof REPORT_VERSION;
  /** The first that applies. */
  readonly result: "error" | "warning" | "incomplete" | "healthy";
  readonly summary: Summary;
  /** Errors first, then by code and object. A newer agent may report a code that this version lacks. */
  readonly findings: readonly Finding<string>[];
  readonly unchecked: readonly Unchecked[];
}

export interface Summary {
  readonly nodes: number;
  readonly peers: number;
  /** The agents that reported their status. */
  readonly agents: number;
  /** The paths that were probed, counting each direction. */
  readonly paths: number;
  /** Whether agents left out some paths to limit their packets. Every node is still probed by several others. */
  readonly sampled: boolean;
  /** The agents that compared their kernel's routes with the plan. Older ones cannot. */
  readonly kernels: number;
  /** The nodes on which pods were found and pinged. */
  readonly nodesWithPods: number;
  /** The findings that `--ignore` removed. */
  readonly ignored: number;
}

export function buildReport(
  all: readonly Finding<string>[],
  unchecked: readonly Unchecked[],
  counts: Omit<Summary, "ignored">,
  ignoredCodes: readonly string[],
): DoctorReport {
  const merged = mergeFindings(all);
  const findings = merged.filter(({ code }) => !ignoredCodes.includes(code));
  const sortKey = ({ severity, code, objects, cause }: Finding<string>) =>
    [severity, code, objects[0]?.name, cause].join("\0");
  findings.sort((a, b) => compareBytes(sortKey(a), sortKey(b)));
  return {
    version: REPORT_VERSION,
    result: findings[0]?.severity ?? (unchecked.length > 0 ? "incomplete" : "healthy"),
    summary: { ...counts, ignored: merged.length - findings.length },
    findings,
    unchecked: groupBy(unchecked, ({ checks, reason }) => `${checks} ${reason}`).map((group) => ({
      ...group[0],
      nodes: uniqueSorted(group.flatMap(({ nodes }) => nodes)),
    })),
  };
}

/** Merges findings that differ only in their objects. */
function mergeFindings(findings: readonly Finding<string>[]): Finding<string>[] {
  return groupBy(findings, (finding) => JSON.stringify({ ...finding, objects: [] })).map((group) => {
    const objects = groupBy(
      group.flatMap((finding) => finding.objects),
      ({ kind, name }) => `${kind}/${name}`,
    ).map(([object]) => object);
    const [{ code, severity, cause, fix, details }] = group;
    return {
      code,
      severity,
      objects: objects.sort((a, b) => compareBytes(a.name, b.name)),
      cause,
      fix,
      details,
    };
  });
}

export function nodeObjects(...names: readonly string[]): FindingObject[] {
  return names.map((name) => ({ kind: "Node", name }));
}

const MAX_LISTED_NAMES = 3;

/** `a`, `a and b`, `a, b, c and 96 more`. */
export function listOf(names: readonly string[], limit = MAX_LISTED_NAMES): string {
  const all = uniqueSorted(names);
  const shown = all.length > limit + 1 ? [...all.slice(0, limit), `${all.length - limit} more`] : all;
  return shown.length < 2 ? shown.join() : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

export function uniqueSorted(names: readonly string[]): string[] {
  return [...new Set(names)].sort(compareBytes);
}

export type Group<T> = [T, ...T[]];

/** Keeps the order of the input. `Map.groupBy` needs Node.js 21. */
export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Group<T>[] {
  const groups = new Map<string, Group<T>>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return [...groups.values()];
}
