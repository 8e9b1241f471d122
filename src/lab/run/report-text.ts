/** Formats a report for the terminal. Pure. */

import { printable } from "../../text/index.ts";
import { pathSummary, pathTable, type TablePath, textTable } from "../demo/terminal/tables.ts";
import { OWN_AGENT } from "../scenario/scenario.ts";
import type { Failure, FaultReport, HostReport, PathCheck, Report, StreamReport } from "./report-schema.ts";

/** The last line is the verdict. */
export function reportText(report: Report): string[] {
  const sections = [
    ...report.looks.flatMap(familyTables),
    faultsText(report.faults),
    hostsText(report.hosts),
    problemsText(report),
    leaksText(report),
    failuresText(report.failures),
    verdict(report),
  ];
  return sections.flatMap((lines) => (lines.length === 0 ? [] : ["", ...lines])).slice(1);
}

function familyTables(check: PathCheck): string[][] {
  const ipv4 = check.paths.filter(({ family }) => family === undefined);
  const ipv6 = check.paths.filter(({ family }) => family !== undefined);
  if (ipv6.length === 0) return [pathsText(check, "Paths")];
  return [
    ...(ipv4.length === 0 ? [] : [pathsText({ ...check, paths: ipv4 }, "IPv4 paths")]),
    pathsText({ ...check, paths: ipv6 }, "IPv6 paths"),
  ];
}

function pathsText(check: PathCheck, title: string): string[] {
  const when = check.stage === "before" ? title : `${title} after the faults`;
  const paths = check.paths.map(toTablePath);
  const failed = check.paths
    .filter(({ ok }) => !ok)
    .map(({ from, to, reason }) => `  ${from} -> ${to}: ${reason}`);
  const columns = [...new Set(check.paths.map(({ from }) => from))];
  return [
    `${when} (round-trip time in ms): ${pathSummary(paths)}`,
    "",
    ...pathTable(paths, columns).split("\n"),
    ...failed,
  ];
}

function toTablePath({ from, to, ok, rtt }: PathCheck["paths"][number]): TablePath {
  return { from: { name: from }, to: { name: to }, result: { ok, rtt } };
}

function faultsText(faults: readonly FaultReport[]): string[] {
  if (faults.length === 0) return [];
  const rows = faults.flatMap((fault) => {
    const [first, ...more] = fault.streams.length === 0 ? [undefined] : fault.streams;
    return [[faultName(fault), ...streamCells(first)], ...more.map((stream) => ["", ...streamCells(stream)])];
  });
  return [
    "Impact of each fault (100 pings a second):",
    "",
    ...textTable(["fault", "stream", "lost", "longest outage", "recovered after"], rows).split("\n"),
  ];
}

/** For example `kill host=north-1`. */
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

function hostsText(hosts: readonly HostReport[]): string[] {
  const rows = hosts
    .filter(({ kind }) => kind === "node" || kind === "peer")
    .map((host) => {
      const peers = host.wireguard.flatMap((device) => device.peers);
      const names = peers.map(({ name, publicKey }) => name ?? publicKey);
      const standbys = host.wireguard.flatMap((device) => device.standbyPeers ?? []).length;
      const { routes, rules, sets } = host;
      return [
        host.name,
        agentText(host),
        String(routes.length),
        String(rules.length),
        String(sets.length),
        `${peers.length}${names.length > 0 ? `: ${names.join(", ")}` : ""}${standbys > 0 ? ` (and ${standbys} for failover)` : ""}`,
      ];
    });
  if (rows.length === 0) return [];
  const head = ["host", "kg", "routes", "rules", "sets", "WireGuard peers"];
  return ["Final state of each host (details with -o json):", "", ...textTable(head, rows).split("\n")];
}

function agentText({ agent = "", agentName = OWN_AGENT }: HostReport): string {
  return agentName === OWN_AGENT ? agent : `${agent} (${agentName})`;
}

function problemsText({ problems, warnings }: Report): string[] {
  const named = problems.map(({ object, reason, message }) => `  ${object}: ${message} (${reason})`);
  const unresolved = warnings.filter(({ over }) => !over);
  const logged = unresolved.map(({ host, message, object, count }) => {
    const about = object === undefined ? "" : ` (${object})`;
    return `  ${host}: ${message}${about}${count > 1 ? `, ${count} times` : ""}`;
  });
  return [
    ...(named.length > 0 ? ["Problems reported by kg plan:", ...named] : []),
    ...(logged.length > 0 ? ["Warnings logged by kg:", ...logged] : []),
  ];
}

function leaksText({ inClear: { packets, first } }: Report): string[] {
  if (packets === 0) return [];
  return [`Unencrypted mesh packets between sites: ${packets}`, ...first.map((line) => `  ${line}`)];
}

function failuresText(failures: readonly Failure[]): string[] {
  if (failures.length === 0) return [];
  const lines = failures.map(({ what, expected, seen }) => `  ${what}: expected ${expected}, got ${seen}`);
  return ["Failed expectations:", ...lines];
}

function verdict({ scenario, ok, error, failures, duration, wireguard, api }: Report): string[] {
  if (error !== undefined) return `${printable(scenario)}: ${error}`.split("\n");
  const unmet = failures.length === 1 ? "1 expectation" : `${failures.length} expectations`;
  const result = ok ? "passed" : `failed, ${unmet} not met`;
  return [`${scenario}: ${result} (${wireguard} WireGuard, ${api} API server, ${seconds(duration)})`];
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(milliseconds < 10_000 ? 2 : 1)} s`;
}
