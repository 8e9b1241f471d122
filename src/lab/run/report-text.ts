/** A report for people: tables, and what does not hold. Pure. */
import { pathSummary, pathTable, type TabledPath } from "../demo/path-table.ts";
import type { Failure, FaultReport, HostReport, PathLook, Report, StreamReport } from "./report-schema.ts";
import { textTable } from "./text-table.ts";

/** The report as text with a line break at its end. The last line says whether all holds. */
export function reportText(report: Report): string {
  const sections = [
    ...report.looks.map(lookText),
    faultsText(report.faults),
    hostsText(report.hosts),
    problemsText(report),
    clearText(report),
    failuresText(report.failures),
    verdict(report),
  ];
  return `${sections.filter((section) => section !== "").join("\n\n")}\n`;
}

function lookText(look: PathLook): string {
  const when = look.stage === "before" ? "Paths" : "Paths after the faults";
  const paths = look.paths.map(tabled);
  const failed = look.paths
    .filter(({ ok }) => !ok)
    .map(({ from, to, reason }) => `  ${from} -> ${to}: ${reason}`);
  const columns = [...new Set(look.paths.map(({ from }) => from))];
  return [
    `${when}, round-trip times in milliseconds: ${pathSummary(paths)}`,
    "",
    pathTable(paths, columns),
    ...failed,
  ].join("\n");
}

function tabled({ from, to, ok, rtt }: PathLook["paths"][number]): TabledPath {
  return { from: { name: from }, to: { name: to }, result: { ok, rtt } };
}

function faultsText(faults: readonly FaultReport[]): string {
  if (faults.length === 0) return "";
  const rows = faults.flatMap((fault) => {
    const [first, ...more] = fault.streams.length === 0 ? [undefined] : fault.streams;
    return [[faultName(fault), ...streamCells(first)], ...more.map((stream) => ["", ...streamCells(stream)])];
  });
  return [
    "What each fault cost (100 pings a second):",
    "",
    textTable(["fault", "stream", "lost", "longest outage", "over after"], rows),
  ].join("\n");
}

/** `kill host=north-1`. */
function faultName({ fault, parameters }: FaultReport): string {
  return [fault, ...Object.entries(parameters).map(([key, value]) => `${key}=${parameterText(value)}`)].join(
    " ",
  );
}

function parameterText(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

function streamCells(stream: StreamReport | undefined): string[] {
  if (stream === undefined) return ["(none)", "", "", ""];
  const { from, to, sent, lost, longestOutage, recovered, recoveredAfter } = stream;
  const name = `${from} -> ${to}`;
  if (sent === 0) return [name, "not measured", "", ""];
  const after = recoveredAfter === undefined ? "" : seconds(recoveredAfter);
  return [name, `${lost} of ${sent}`, lost === 0 ? "" : seconds(longestOutage), recovered ? after : "never"];
}

function hostsText(hosts: readonly HostReport[]): string {
  const rows = hosts
    .filter(({ kind }) => kind === "node" || kind === "peer")
    .map((host) => {
      const peers = host.wireguard.flatMap((device) => device.peers);
      const names = peers.map(({ name, publicKey }) => name ?? publicKey);
      const { routes, rules, sets } = host;
      return [
        host.name,
        host.agent ?? "",
        String(routes.length),
        String(rules.length),
        String(sets.length),
        `${peers.length}${names.length > 0 ? `: ${names.join(", ")}` : ""}`,
      ];
    });
  if (rows.length === 0) return "";
  const head = ["host", "kg", "routes", "rules", "sets", "WireGuard peers"];
  return ["What each host has at the end (all of it with -o json):", "", textTable(head, rows)].join("\n");
}

function problemsText({ problems, warnings }: Report): string {
  const named = problems.map(({ object, reason, message }) => `  ${object}: ${message} (${reason})`);
  const standing = warnings.filter(({ over }) => !over);
  const logged = standing.map(({ host, message, object, count }) => {
    const about = object === undefined ? "" : ` (${object})`;
    return `  ${host}: ${message}${about}${count > 1 ? `, ${count} times` : ""}`;
  });
  return [
    ...(named.length > 0 ? ["What kg plan names as left out or wrong:", ...named] : []),
    ...(logged.length > 0 ? ["What kg warns of:", ...logged] : []),
  ].join("\n");
}

function clearText({ inClear: { packets, first } }: Report): string {
  if (packets === 0) return "";
  return [
    `${packets} packets of the mesh were seen in clear between places:`,
    ...first.map((line) => `  ${line}`),
  ].join("\n");
}

function failuresText(failures: readonly Failure[]): string {
  if (failures.length === 0) return "";
  const lines = failures.map(({ what, expected, seen }) => `  ${what}: expected ${expected}, seen ${seen}`);
  return ["What does not hold:", ...lines].join("\n");
}

function verdict({ scenario, ok, error, failures, duration, wireguard, api }: Report): string {
  if (error !== undefined) return `${scenario}: ${error}`;
  const holds = ok ? "all that is expected holds" : `${failures.length} of what is expected does not hold`;
  const how = `${wireguard} WireGuard, ${api} API server, ${seconds(duration)}`;
  return `${scenario}: ${holds} (${how})`;
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(milliseconds < 10_000 ? 2 : 1)} s`;
}
