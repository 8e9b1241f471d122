/** Compares the results of a run with the scenario's expectations. Pure. */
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

/** Returns every failed expectation. */
export function judge(
  expect: Expect,
  steps: readonly FaultStep[],
  report: Omit<Report, "ok" | "failures">,
): Failure[] {
  const onTheWay = [
    ...report.looks.flatMap((look) => [
      ...judgeLook(expectedPaths(expect, look.stage), look),
      ...judgeRest(expect, look.stage === "after" ? "after the faults" : "before the faults", look.still),
    ]),
    ...report.faults.flatMap((fault, index) => judgeFault(expect, steps[index], fault)),
  ];
  // The final state was never collected.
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

/** A pattern that matches no path would always pass, so it counts as a failure. */
function idlePatterns(patterns: readonly string[], { stage, paths }: PathLook): Failure[] {
  return patterns
    .filter((pattern) => !paths.some((path: ReportedPath) => pathMatcher(pattern)(path)))
    .map((pattern) => ({
      what: `paths "${pattern}" ${stage}`,
      expected: "at least one match",
      seen: "none",
    }));
}

function judgeFault(expect: Expect, step: FaultStep | undefined, fault: FaultReport): Failure[] {
  const wanted = { ...expect.eachFault, ...step?.expect };
  const name = `${fault.fault}${typeof fault.parameters.host === "string" ? ` of ${fault.parameters.host}` : ""}`;
  const isMeasured = fault.streams.length > 0 || Object.keys(wanted).length === 0;
  return [
    ...(isMeasured ? [] : [{ what: `streams during ${name}`, expected: "at least one", seen: "none" }]),
    ...fault.streams.flatMap((stream) => judgeStream(wanted, name, stream)),
    ...judgeRest(expect, `after ${name}`, fault.still),
  ];
}

function judgeRest(expect: Expect, when: string, still: number | undefined): Failure[] {
  if (still !== undefined || expect.still === false) return [];
  return [{ what: `convergence ${when}`, expected: "within 30 s", seen: "hosts still changing" }];
}

function judgeStream(wanted: FaultExpect, fault: string, stream: StreamReport): Failure[] {
  const what = (of: string): string => `${of} of ${stream.from} -> ${stream.to} during ${fault}`;
  const { maxLost, minLost, maxOutage, recovered = true } = wanted;
  if (stream.sent === 0) {
    const seen = `a stream that ${stream.error ?? "ended early"}`;
    return [{ what: what("stream"), expected: "a complete measurement", seen }];
  }
  const failures: Failure[] = [];
  if (maxLost !== undefined && stream.lost > maxLost)
    failures.push({ what: what("pings lost"), expected: `at most ${maxLost}`, seen: String(stream.lost) });
  if (minLost !== undefined && stream.lost < minLost)
    failures.push({ what: what("pings lost"), expected: `at least ${minLost}`, seen: String(stream.lost) });
  if (maxOutage !== undefined && stream.longestOutage > milliseconds(maxOutage)) {
    failures.push({
      what: what("longest outage"),
      expected: `at most ${maxOutage}`,
      seen: `${stream.longestOutage} ms`,
    });
  }
  if (stream.recovered !== recovered) {
    const describe = (value: boolean): string => (value ? "recovered" : "not recovered");
    failures.push({ what: what("stream"), expected: describe(recovered), seen: describe(stream.recovered) });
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
  const seen = `${packets}, starting with ${first[0]}`;
  return [{ what: "unencrypted mesh packets between sites", expected: "0", seen }];
}

function judgeApplies(expect: Expect, applies: number | undefined): Failure[] {
  if (expect.still === false || applies === undefined || applies === 0) return [];
  return [{ what: "changes by kg in two idle seconds", expected: "0", seen: String(applies) }];
}
