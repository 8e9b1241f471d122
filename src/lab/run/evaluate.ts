/** Compares the results of a run with the scenario's expectations. Pure. */
import {
  type Ends,
  type Expect,
  type FaultExpect,
  type FaultStep,
  parseDuration,
  pathMatcher,
  pathName,
} from "../scenario/file/index.ts";
import type {
  Failure,
  FaultReport,
  HostReport,
  PathCheck,
  ProblemReport,
  Report,
  StreamReport,
} from "./report-schema.ts";

/** Returns every failed expectation. */
export function evaluate(
  expect: Expect,
  steps: readonly FaultStep[],
  report: Omit<Report, "ok" | "failures">,
): Failure[] {
  const duringRun = [
    ...report.looks.flatMap((check) => [
      ...evaluatePaths(expectedPaths(expect, check.stage), check),
      ...evaluateSources(expect.keepSource ?? [], check),
      ...evaluateConvergence(expect, `${check.stage} the faults`, check.still),
    ]),
    ...report.faults.flatMap((fault, index) => evaluateFault(expect, steps[index], fault)),
  ];
  // The final state was never collected.
  if (report.error !== undefined) return duringRun;
  return [
    ...duringRun,
    ...evaluateHosts(expect, report.hosts),
    ...evaluateProblems(expect.problems, report.problems),
    ...evaluateLeaks(expect, report.inClear),
    ...evaluateApplies(expect, report.applies),
  ];
}

function evaluatePaths(expected: ExpectedPaths, check: PathCheck): Failure[] {
  const failures = check.paths.flatMap((path) => {
    const what = `path ${pathName(path)} ${check.stage}`;
    const mustWork = expected.of(path);
    if (mustWork === undefined || mustWork === path.ok) return [];
    return mustWork
      ? [{ what, expected: "ok", seen: path.reason ?? "not ok" }]
      : [{ what, expected: "not ok", seen: "ok" }];
  });
  return [...failures, ...unmatchedPatterns(expected.patterns, check)];
}

function evaluateSources(patterns: readonly string[], { stage, paths }: PathCheck): Failure[] {
  const matchers = patterns.map(pathMatcher);
  return paths.flatMap(({ seenAs, ...path }) =>
    seenAs !== undefined && matchers.some((matches) => matches(path))
      ? {
          what: `source of ${pathName(path)} ${stage}`,
          expected: `the address of ${path.from}`,
          seen: seenAs,
        }
      : [],
  );
}

/** A pattern that matches no path would always pass, so it counts as a failure. */
function unmatchedPatterns(patterns: readonly string[], { stage, paths }: PathCheck): Failure[] {
  return patterns
    .filter((pattern) => !paths.some(pathMatcher(pattern)))
    .map((pattern) => ({
      what: `paths "${pattern}" ${stage}`,
      expected: "at least one match",
      seen: "none",
    }));
}

function evaluateFault(expect: Expect, step: FaultStep | undefined, fault: FaultReport): Failure[] {
  const expected = { ...expect.eachFault, ...step?.expect };
  const name = `${fault.fault}${typeof fault.parameters.host === "string" ? ` of ${fault.parameters.host}` : ""}`;
  const isMeasured = fault.streams.length > 0 || Object.keys(expected).length === 0;
  return [
    ...(isMeasured ? [] : [{ what: `streams during ${name}`, expected: "at least one", seen: "none" }]),
    ...fault.streams.flatMap((stream) => evaluateStream(expected, name, stream)),
    ...evaluateConvergence(expect, `after ${name}`, fault.still),
  ];
}

function evaluateConvergence(expect: Expect, when: string, still: number | undefined): Failure[] {
  if (still !== undefined || expect.still === false) return [];
  return [{ what: `convergence ${when}`, expected: "within 30 s", seen: "hosts still changing" }];
}

function evaluateStream(expected: FaultExpect, fault: string, stream: StreamReport): Failure[] {
  const what = (of: string): string => `${of} of ${stream.from} -> ${stream.to} during ${fault}`;
  const { maxLost, minLost, maxOutage, recovered = true } = expected;
  if (stream.sent === 0) {
    const seen = `a stream that ${stream.error ?? "ended early"}`;
    return [{ what: what("stream"), expected: "a complete measurement", seen }];
  }
  const failures: Failure[] = [];
  if (maxLost !== undefined && stream.lost > maxLost)
    failures.push({ what: what("pings lost"), expected: `at most ${maxLost}`, seen: String(stream.lost) });
  if (minLost !== undefined && stream.lost < minLost)
    failures.push({ what: what("pings lost"), expected: `at least ${minLost}`, seen: String(stream.lost) });
  if (maxOutage !== undefined && stream.longestOutage > parseDuration(maxOutage)) {
    failures.push({
      what: what("longest outage"),
      expected: `at most ${maxOutage}`,
      seen: `${stream.longestOutage} ms`,
    });
  }
  if (stream.connection !== undefined && stream.connection !== "ok")
    failures.push({ what: what("TCP connection"), expected: "ok", seen: stream.connection });
  if (stream.recovered !== recovered) {
    const describe = (value: boolean): string => (value ? "recovered" : "not recovered");
    failures.push({ what: what("stream"), expected: describe(recovered), seen: describe(stream.recovered) });
  }
  return failures;
}

function evaluateHosts(expect: Expect, hosts: readonly HostReport[]): Failure[] {
  return Object.entries(expect.hosts ?? {}).flatMap(([name, expected]) => {
    const host = hosts.find((candidate) => candidate.name === name);
    const peers = (host?.wireguard ?? []).reduce((sum, device) => sum + device.peers.length, 0);
    const seen = host === undefined ? "no such host" : String(peers);
    if (expected.wireguardPeers === undefined || String(expected.wireguardPeers) === seen) return [];
    return [{ what: `WireGuard peers of ${name}`, expected: String(expected.wireguardPeers), seen }];
  });
}

function evaluateProblems(expected: Expect["problems"], problems: readonly ProblemReport[]): Failure[] {
  if (expected === undefined) return [];
  const texts = problems.map(({ object, reason, message }) => `${object}: ${message} (${reason})`);
  const missing = expected.filter((part) => !texts.some((text) => text.includes(part)));
  const surplus = texts.filter((text) => !expected.some((part) => text.includes(part)));
  return [
    ...missing.map((part) => ({ what: "problems", expected: part, seen: texts.join("; ") || "none" })),
    ...surplus.map((text) => ({ what: "problems", expected: expected.join("; ") || "none", seen: text })),
  ];
}

function evaluateLeaks(expect: Expect, { packets, first }: Report["inClear"]): Failure[] {
  if (expect.inClear === "ignored" || packets === 0) return [];
  const seen = `${packets}, starting with ${first[0]}`;
  return [{ what: "unencrypted mesh packets between sites", expected: "0", seen }];
}

function evaluateApplies(expect: Expect, applies: number | undefined): Failure[] {
  if (expect.still === false || applies === undefined || applies === 0) return [];
  return [{ what: "changes by kg in two idle seconds", expected: "0", seen: String(applies) }];
}

export interface ExpectedPaths {
  /** All reachable and unreachable patterns. */
  readonly patterns: readonly string[];
  /** True if the path must work, false if it must not, and undefined if either is accepted. */
  readonly of: (path: Ends) => boolean | undefined;
}

/** The expectations before or after the faults. `unreachable` takes precedence over `reachable`. */
export function expectedPaths(expect: Expect, stage: string): ExpectedPaths {
  const later = stage === "after" ? expect.after : undefined;
  const reachable = later?.reachable ?? expect.reachable ?? ["* -> *"];
  const unreachable = later?.unreachable ?? expect.unreachable ?? [];
  const open = reachable.map(pathMatcher);
  const blocked = unreachable.map(pathMatcher);
  return {
    patterns: [...reachable, ...unreachable],
    of: (path) => {
      if (blocked.some((matches) => matches(path))) return false;
      return open.some((matches) => matches(path)) ? true : undefined;
    },
  };
}
