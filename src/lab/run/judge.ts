/** Whether what was seen is what the scenario expects. Pure. */
import {
  type Expect,
  type FaultExpect,
  type FaultStep,
  milliseconds,
  pathMatcher,
} from "../scenario/file/index.ts";
import { type ExpectedPaths, expectedPaths } from "./expected-paths.ts";
import type {
  Failure,
  FaultReport,
  HostReport,
  PathLook,
  ProblemReport,
  Report,
  ReportedPath,
  StreamReport,
} from "./report-schema.ts";

/** All that does not hold, in the order in which it was seen. */
export function judge(
  expect: Expect,
  steps: readonly FaultStep[],
  report: Omit<Report, "ok" | "failures">,
): Failure[] {
  const onTheWay = [
    ...report.looks.flatMap((look) => [
      ...judgeLook(expectedPaths(expect, look.stage), look),
      ...judgeRest(expect, look.stage === "after" ? "after the faults" : "before", look.still),
    ]),
    ...report.faults.flatMap((fault, index) => judgeFault(expect, steps[index], fault)),
  ];
  // A run that broke off has no end to judge.
  if (report.error !== undefined) return onTheWay;
  return [
    ...onTheWay,
    ...judgeHosts(expect, report.hosts),
    ...judgeProblems(expect.problems, report.problems),
    ...judgeClear(expect, report.inClear),
    ...judgeApplies(expect, report.applies),
  ];
}

function judgeLook(expected: ExpectedPaths, look: PathLook): Failure[] {
  const failures = look.paths.flatMap((path) => {
    const what = `path ${path.from} -> ${path.to} ${look.stage}`;
    const wanted = expected.of(path);
    if (wanted === undefined || wanted === path.ok) return [];
    return wanted
      ? [{ what, expected: "ok", seen: path.reason ?? "not ok" }]
      : [{ what, expected: "not ok", seen: "ok" }];
  });
  return [...failures, ...idlePatterns(expected.patterns, look)];
}

/** A pattern that means no path at all would hold whatever happens. */
function idlePatterns(patterns: readonly string[], { stage, paths }: PathLook): Failure[] {
  return patterns
    .filter((pattern) => !paths.some((path: ReportedPath) => pathMatcher(pattern)(path)))
    .map((pattern) => ({
      what: `paths "${pattern}" ${stage}`,
      expected: "one at least",
      seen: "none of that name",
    }));
}

function judgeFault(expect: Expect, step: FaultStep | undefined, fault: FaultReport): Failure[] {
  const wanted = { ...expect.eachFault, ...step?.expect };
  const name = `${fault.fault}${typeof fault.parameters.host === "string" ? ` of ${fault.parameters.host}` : ""}`;
  const isMeasured = fault.streams.length > 0 || Object.keys(wanted).length === 0;
  return [
    ...(isMeasured ? [] : [{ what: `streams at ${name}`, expected: "one at least", seen: "none" }]),
    ...fault.streams.flatMap((stream) => judgeStream(wanted, name, stream)),
    ...judgeRest(expect, `after ${name}`, fault.still),
  ];
}

function judgeRest(expect: Expect, when: string, still: number | undefined): Failure[] {
  if (still !== undefined || expect.still === false) return [];
  return [{ what: `rest ${when}`, expected: "within 30 s", seen: "hosts still change" }];
}

function judgeStream(wanted: FaultExpect, fault: string, stream: StreamReport): Failure[] {
  const what = (of: string): string => `${of} of ${stream.from} -> ${stream.to} at ${fault}`;
  const { maxLost, minLost, maxOutage, recovered = true } = wanted;
  if (stream.sent === 0) {
    return [
      { what: what("stream"), expected: "one until the end", seen: `it ${stream.error ?? "ended early"}` },
    ];
  }
  const failures: Failure[] = [];
  if (maxLost !== undefined && stream.lost > maxLost)
    failures.push({ what: what("pings lost"), expected: `${maxLost} or less`, seen: String(stream.lost) });
  if (minLost !== undefined && stream.lost < minLost)
    failures.push({ what: what("pings lost"), expected: `${minLost} or more`, seen: String(stream.lost) });
  if (maxOutage !== undefined && stream.longestOutage > milliseconds(maxOutage)) {
    failures.push({
      what: what("longest outage"),
      expected: `${maxOutage} or less`,
      seen: `${stream.longestOutage} ms`,
    });
  }
  if (stream.recovered !== recovered) {
    const words = (answered: boolean): string =>
      answered ? "answered at the end" : "not answered at the end";
    failures.push({ what: what("stream"), expected: words(recovered), seen: words(stream.recovered) });
  }
  return failures;
}

function judgeHosts(expect: Expect, hosts: readonly HostReport[]): Failure[] {
  return Object.entries(expect.hosts ?? {}).flatMap(([name, wanted]) => {
    const host = hosts.find((candidate) => candidate.name === name);
    const peers = (host?.wireguard ?? []).reduce((sum, device) => sum + device.peers.length, 0);
    const seen = host === undefined ? "no such host" : String(peers);
    if (wanted.wireguardPeers === undefined || String(wanted.wireguardPeers) === seen) return [];
    return [{ what: `WireGuard peers of ${name}`, expected: String(wanted.wireguardPeers), seen }];
  });
}

function judgeProblems(wanted: Expect["problems"], problems: readonly ProblemReport[]): Failure[] {
  if (wanted === undefined) return [];
  const texts = problems.map(({ object, reason, message }) => `${object}: ${message} (${reason})`);
  const missing = wanted.filter((part) => !texts.some((text) => text.includes(part)));
  const surplus = texts.filter((text) => !wanted.some((part) => text.includes(part)));
  return [
    ...missing.map((part) => ({ what: "problems", expected: part, seen: texts.join("; ") || "none" })),
    ...surplus.map((text) => ({ what: "problems", expected: wanted.join("; ") || "none", seen: text })),
  ];
}

function judgeClear(expect: Expect, { packets, first }: Report["inClear"]): Failure[] {
  if (expect.inClear === "ignored" || packets === 0) return [];
  const seen = `${packets}, the first: ${first[0]}`;
  return [{ what: "packets of the mesh in clear between places", expected: "0", seen }];
}

function judgeApplies(expect: Expect, applies: number | undefined): Failure[] {
  if (expect.still === false || applies === undefined || applies === 0) return [];
  return [{ what: "changes by kg during two seconds of rest", expected: "0", seen: String(applies) }];
}
