import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Expect, FaultStep } from "../scenario/file/index.ts";
import { judge } from "./judge.ts";
import type { FaultReport, PathLook, Report, StreamReport } from "./report-schema.ts";

type Seen = Omit<Report, "ok" | "failures">;

const NOTHING: Seen = {
  version: 1,
  scenario: "x",
  wireguard: "userspace",
  api: "embedded",
  duration: 1,
  looks: [],
  faults: [],
  hosts: [],
  problems: [],
  warnings: [],
  inClear: { packets: 0, first: [] },
};

function failures(expect: Expect, seen: Partial<Seen>, steps: readonly FaultStep[] = []): string[] {
  return judge(expect, steps, { ...NOTHING, ...seen }).map(
    ({ what, expected, seen: was }) => `${what}: ${expected} / ${was}`,
  );
}

const PATHS: PathLook = {
  stage: "before",
  ok: 1,
  took: 1,
  still: 0,
  paths: [
    { from: "pod-a", to: "pod-b", ok: true, rtt: 0.3, lost: 0 },
    { from: "pod-b", to: "lap", ok: false, lost: 7, reason: "ping: no answer" },
  ],
};

describe("paths", () => {
  test("all have to be ok by default", () => {
    assert.deepEqual(failures({}, { looks: [PATHS] }), ["path pod-b -> lap before: ok / ping: no answer"]);
  });

  test("those that must not be ok are not wanted, and fail when they are", () => {
    assert.deepEqual(failures({ unreachable: ["* -> lap"] }, { looks: [PATHS] }), []);
    assert.deepEqual(failures({ unreachable: ["* -> *"] }, { looks: [PATHS] }), [
      "path pod-a -> pod-b before: not ok / ok",
    ]);
  });

  test("only those that are named count, where some are", () => {
    assert.deepEqual(failures({ reachable: ["pod-a -> *"] }, { looks: [PATHS] }), []);
  });

  test("a pattern that means no path does not hold", () => {
    assert.deepEqual(failures({ reachable: ["* -> pod-b"], unreachable: ["lap -> *"] }, { looks: [PATHS] }), [
      'paths "lap -> *" before: one at least / none of that name',
    ]);
  });

  test("hosts have to come to rest", () => {
    const { still: _, ...restless } = PATHS;
    const expect = { unreachable: ["* -> lap"] };
    assert.deepEqual(failures(expect, { looks: [restless] }), [
      "rest before: within 30 s / hosts still change",
    ]);
    assert.deepEqual(failures({ ...expect, still: false }, { looks: [restless] }), []);
  });

  test("after the faults other ones may count", () => {
    const expect = { unreachable: ["* -> lap"], after: { unreachable: [] } };
    const looks = [PATHS, { ...PATHS, stage: "after" }];
    assert.deepEqual(failures(expect, { looks }), ["path pod-b -> lap after: ok / ping: no answer"]);
  });
});

const STEP: FaultStep = { fault: "reboot", host: "a" };

const stream = (more: Partial<StreamReport>): FaultReport => ({
  fault: "reboot",
  parameters: { host: "a" },
  still: 0,
  streams: [
    { from: "pod-b", to: "pod-a", sent: 500, lost: 30, longestOutage: 310, recovered: true, ...more },
  ],
});

describe("what a fault costs", () => {
  const cost = (expect: Expect, fault: FaultReport, step: FaultStep = STEP): string[] =>
    failures(expect, { faults: [fault] }, [step]);

  test("is judged by what the fault or all faults may cost, the fault's own word first", () => {
    assert.deepEqual(cost({}, stream({})), []);
    assert.deepEqual(cost({ eachFault: { maxLost: 29 } }, stream({})), [
      "pings lost of pod-b -> pod-a at reboot of a: 29 or less / 30",
    ]);
    assert.deepEqual(
      cost({ eachFault: { maxLost: 29 } }, stream({}), { ...STEP, expect: { maxLost: 30 } }),
      [],
    );
    assert.deepEqual(cost({}, stream({}), { ...STEP, expect: { maxOutage: "300ms" } }), [
      "longest outage of pod-b -> pod-a at reboot of a: 300ms or less / 310 ms",
    ]);
  });

  test("a fault that has to be felt fails when it is not", () => {
    assert.deepEqual(cost({ eachFault: { minLost: 31 } }, stream({})), [
      "pings lost of pod-b -> pod-a at reboot of a: 31 or more / 30",
    ]);
  });

  test("the stream has to be answered at its end, unless it is said otherwise", () => {
    assert.deepEqual(cost({}, stream({ recovered: false })), [
      "stream of pod-b -> pod-a at reboot of a: answered at the end / not answered at the end",
    ]);
    assert.deepEqual(cost({ eachFault: { recovered: false } }, stream({ recovered: false })), []);
    assert.deepEqual(cost({ eachFault: { recovered: false } }, stream({})).length, 1);
  });

  test("a stream that ended with its host proves nothing", () => {
    assert.deepEqual(cost({}, stream({ sent: 0, lost: 0, longestOutage: 0 })), [
      "stream of pod-b -> pod-a at reboot of a: one until the end / it ended early",
    ]);
  });

  test("a cost that no stream has measured is not kept", () => {
    const unmeasured = { fault: "reboot", parameters: {}, still: 0, streams: [] };
    const wanted = { ...STEP, expect: { maxOutage: "1s" } };
    assert.deepEqual(cost({}, unmeasured, wanted), ["streams at reboot: one at least / none"]);
    assert.deepEqual(cost({}, unmeasured), []);
  });

  test("hosts have to come to rest after it", () => {
    const restless = { fault: "reboot", parameters: {}, streams: [] };
    assert.deepEqual(cost({}, restless), ["rest after reboot: within 30 s / hosts still change"]);
    assert.deepEqual(cost({ still: false }, restless), []);
  });
});

describe("the end", () => {
  const host = {
    name: "a",
    kind: "node",
    alive: true,
    links: [],
    wireguard: [{ link: "kilo0", publicKey: "k", port: 51820, peers: [] }],
    routes: [],
    rules: [],
    sets: [],
    pods: [],
  };

  test("WireGuard peers are counted", () => {
    assert.deepEqual(failures({ hosts: { a: { wireguardPeers: 0 } } }, { hosts: [host] }), []);
    assert.deepEqual(failures({ hosts: { a: { wireguardPeers: 2 } } }, { hosts: [host] }), [
      "WireGuard peers of a: 2 / 0",
    ]);
    assert.deepEqual(failures({ hosts: { b: { wireguardPeers: 0 } } }, { hosts: [host] }), [
      "WireGuard peers of b: 0 / no such host",
    ]);
  });

  test("problems have to be the ones that are named, and no others", () => {
    const problems = [{ object: "Peer p", reason: "peer-without-key", message: "no key", hosts: ["a"] }];
    assert.deepEqual(failures({}, { problems }), []);
    assert.deepEqual(failures({ problems: ["peer-without-key"] }, { problems }), []);
    assert.deepEqual(failures({ problems: [] }, { problems }), [
      "problems: none / Peer p: no key (peer-without-key)",
    ]);
    assert.deepEqual(failures({ problems: ["bad"] }, {}), ["problems: bad / none"]);
  });

  test("nothing may be in clear, unless that is ignored", () => {
    const inClear = { packets: 2, first: ["IP 10.244.1.2 > 10.244.2.2: ICMP"] };
    assert.deepEqual(failures({}, { inClear }), [
      "packets of the mesh in clear between places: 0 / 2, the first: IP 10.244.1.2 > 10.244.2.2: ICMP",
    ]);
    assert.deepEqual(failures({ inClear: "ignored" }, { inClear }), []);
  });

  test("is not judged of a run that broke off", () => {
    assert.deepEqual(failures({ hosts: { a: { wireguardPeers: 0 } } }, { error: "cannot reboot" }), []);
  });

  test("nothing may be changed at rest", () => {
    assert.deepEqual(failures({}, { applies: 3 }), ["changes by kg during two seconds of rest: 0 / 3"]);
    assert.deepEqual(failures({}, { applies: 0 }), []);
    assert.deepEqual(failures({ still: false }, { applies: 3 }), []);
  });
});
