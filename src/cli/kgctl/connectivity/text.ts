/** The result of a connectivity test for people. */
import type { CheckResult, ConnectivityReport, TestedPod } from "../../../connectivity/index.ts";
import { groupBy, listOf } from "../../../status/doctor/index.ts";
import type { Palette } from "../../output/terminal.ts";
import { count, paragraphs, table, wrap } from "../../output/text.ts";
import { findingLines, labelled } from "../doctor/text.ts";

const TITLES: Readonly<Record<CheckResult["kind"], string>> = {
  pod: "Pod to pod, with source address",
  transfer: "Large transfer",
  node: "Pod to node",
  "cluster-ip": "ClusterIP",
  "node-port": "NodePort",
  "api-server": "API server",
  dns: "DNS",
  "exported-service": "Exported Service",
};

/** A wider matrix would not fit on a screen. */
const MAX_COLUMNS = 12;

const MAX_LISTED_PATHS = 8;

export function connectivityText(report: ConnectivityReport, colours: Palette): string[] {
  const { pods, checks, findings } = report;
  const hasClusters = pods.some(({ cluster }) => cluster !== pods[0]?.cluster);
  const label = ({ cluster, node }: Pick<TestedPod, "cluster" | "node">) =>
    hasClusters ? `${cluster}/${node}` : node;
  const labels = new Map(pods.map((pod) => [pod.name, label(pod)]));
  const nodeOf = (pod = "") => labels.get(pod) ?? "";
  const suspects = listOf(report.suspects.map(label));
  return paragraphs([
    matrix([...new Set(labels.values())], checks, nodeOf, colours),
    kindTable(checks, colours),
    pods.flatMap((pod) =>
      pod.error ? labelled("", `${colours.red("failed")} ${label(pod)}: ${pod.error}`) : [],
    ),
    failureLines(checks, nodeOf, colours),
    suspects ? wrap(`Every failed path between pods passes ${suspects}.`) : [],
    ...findings.map((finding) => [
      ...(hasClusters ? [`In ${finding.cluster}:`] : []),
      ...findingLines(finding, colours),
    ]),
    [verdict(report, colours)],
  ]);
}

/** Rows are senders. A cell has the lowest latency, or the protocols that failed. */
function matrix(
  nodes: readonly string[],
  checks: readonly CheckResult[],
  nodeOf: (pod?: string) => string,
  { bold, red }: Palette,
): string[] {
  const direct = checks.filter(({ kind }) => kind === "pod");
  if (direct.length === 0 || nodes.length > MAX_COLUMNS) return [];
  const cell = (from: string, to: string) => {
    const own = direct.filter((check) => nodeOf(check.from) === from && nodeOf(check.to) === to);
    const failed = own
      .filter(({ result }) => result === "failed")
      .map(({ protocol }) => protocol.toUpperCase());
    if (failed.length > 0) return red(`no ${[...new Set(failed)].join(", ")}`);
    const latency = Math.min(...own.map(({ latencyMs = Number.POSITIVE_INFINITY }) => latencyMs));
    return own.length === 0 ? "-" : `${latency.toFixed(1)} ms`;
  };
  const rows = nodes.map((from) => [from, ...nodes.map((to) => cell(from, to))]);
  return table([["FROM \\ TO", ...nodes].map(bold), ...rows]);
}

function kindTable(checks: readonly CheckResult[], { bold, green, red, yellow }: Palette): string[] {
  const rows = Object.entries(TITLES).flatMap(([kind, title]) => {
    const own = checks.filter((check) => check.kind === kind);
    const having = (result: CheckResult["result"]) => own.filter((check) => check.result === result);
    const [passed, failed, skipped] = [having("passed"), having("failed"), having("skipped")];
    const results = [
      failed.length > 0 && red(`${failed.length} failed`),
      passed.length > 0 && green(`${passed.length} passed`),
      skipped.length > 0 && yellow(`${skipped.length} skipped: ${skipped[0]?.reason}`),
    ];
    return own.length === 0 ? [] : [[title, results.filter(Boolean).join(", ")]];
  });
  return rows.length === 0 ? [] : table([["CHECK", "RESULT"].map(bold), ...rows]);
}

/** Services and transfers fail wherever pods cannot connect, so those paths are listed only once. */
function failureLines(checks: readonly CheckResult[], nodeOf: (pod?: string) => string, { red }: Palette) {
  const failed = checks.filter(({ result }) => result === "failed");
  const pathOf = ({ from, to, protocol }: CheckResult) => `${from} ${to} ${protocol}`;
  const broken = new Set(failed.filter(({ kind }) => kind === "pod").map(pathOf));
  const causes = failed.filter((check) => check.kind === "pod" || !broken.has(pathOf(check)));
  return groupBy(causes, ({ kind, protocol, reason }) => `${kind} ${protocol} ${reason}`).flatMap((group) => {
    const [{ kind, protocol, reason }] = group;
    const paths = group.map(({ from, to }) =>
      to ? `${nodeOf(from)} -> ${nodeOf(to)}` : `from ${nodeOf(from)}`,
    );
    return [
      `${red("failed")} ${TITLES[kind]}, ${protocol.toUpperCase()}: ${reason}`,
      ...labelled("", listOf(paths, MAX_LISTED_PATHS)),
    ];
  });
}

function verdict({ result, pods, checks, findings }: ConnectivityReport, { green, red }: Palette): string {
  const having = (each: CheckResult["result"]) => checks.filter((check) => check.result === each).length;
  const nodes = new Set(pods.map(({ cluster, node }) => `${cluster} ${node}`)).size;
  const counts = `${having("passed")} passed, ${having("failed")} failed and ${having("skipped")} skipped, on ${count(nodes, "node")}.`;
  if (result === "passed") return `${green("The test passed.")} ${counts}`;
  return `${red("The test failed.")} ${counts}${findings.length === 0 ? " Doctor finds no cause." : ""}`;
}
