/** The report for people. */
import {
  type DoctorReport,
  type Finding,
  groupBy,
  listOf,
  type Unchecked,
} from "../../../status/doctor/index.ts";
import type { Palette } from "../../output/terminal.ts";
import { count, paragraphs, WIDTH, wrap } from "../../output/text.ts";

export function reportText(report: DoctorReport, colours: Palette): string[] {
  const unchecked = report.unchecked.flatMap((entry) => labelled("- ", uncheckedText(entry)));
  const blocks = [
    ...report.findings.map((finding) => findingLines(finding, colours)),
    ...(unchecked.length === 0 ? [] : [[colours.yellow("Not checked:"), ...unchecked]]),
    [summaryLine(report, colours), ...coverageLines(report)],
  ];
  return paragraphs(blocks);
}

export function findingLines(finding: Finding<string>, colours: Palette): string[] {
  const { severity, code, objects, cause, fix, details } = finding;
  const about = groupBy(objects, ({ kind }) => kind).map((group) => {
    const [{ kind }] = group;
    const names = group.map(({ name }) => (kind === "Option" ? `--${name}` : name));
    return `${kind}${group.length > 1 ? "s" : ""} ${listOf(names)}`;
  });
  const label = severity === "error" ? colours.red(severity) : colours.yellow(severity);
  return [
    `${label} ${colours.bold(code)}: ${about.join(", ")}`,
    ...labelled("Cause: ", cause),
    ...labelled("Fix:   ", fix),
    ...[details?.corefile ?? []].flat().map((line) => `         ${line}`),
  ];
}

function uncheckedText({ checks, nodes, reason }: Unchecked): string {
  return `${checks.join(", ")}${nodes.length === 0 ? "" : ` on ${listOf(nodes)}`}: ${reason}`;
}

export function labelled(label: string, text: string): string[] {
  const lines = wrap(text, WIDTH - 2 - label.length);
  return lines.map((line, index) => `  ${index === 0 ? label : " ".repeat(label.length)}${line}`);
}

/** Says how far the verdict reaches. */
function coverageLines({ summary: { agents, kernels, nodesWithPods } }: DoctorReport): string[] {
  if (agents === 0) return [];
  return [
    `Looked up routes in the kernels of ${count(kernels, "node")}, and pinged pods on ${nodesWithPods}.`,
    "To check TCP, UDP, Services and DNS from real pods, run `kgctl connectivity test`.",
  ];
}

function summaryLine({ result, findings, unchecked, summary }: DoctorReport, colours: Palette): string {
  const errors = findings.filter(({ severity }) => severity === "error").length;
  const found = `${count(errors, "error")} and ${count(findings.length - errors, "warning")}`;
  const verdict = {
    healthy: colours.green("The mesh is healthy."),
    incomplete: colours.yellow("Found no problems, but some checks could not run."),
    warning: colours.yellow(
      `Found ${found}${unchecked.length > 0 ? ", and some checks could not run" : ""}.`,
    ),
    error: colours.red(`Found ${found}.`),
  }[result];
  const { nodes, peers, agents, paths, sampled, ignored } = summary;
  const checked = `Checked ${count(nodes, "node")}, ${count(peers, "Peer")}, ${count(agents, "agent")} and ${sampled ? "a sample of " : ""}${count(paths, "path")}.`;
  return [
    verdict,
    ...(nodes > 0 ? [checked] : []),
    ...(ignored > 0 ? [`Ignored ${count(ignored, "finding")}.`] : []),
  ].join(" ");
}
