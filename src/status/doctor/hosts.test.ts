/** The findings that come from the agents' kernels and from real pods. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { HostFault, ProbeResult } from "../probe-report.ts";
import { diagnose } from "./diagnose.ts";
import { answer, result, simulate } from "./evidence.test-kit.ts";

const NODES = ["n1", "n2", "n3"];

const podOf = (node: string) => `10.244.${NODES.indexOf(node)}.2`;

interface Sketch {
  readonly faults?: Record<string, Partial<HostFault>>;
  /** Whether a node's pod answers another node, or its own. Gateways always answer. */
  readonly answers?: (from: string, to: string) => boolean;
  readonly probe?: (from: string, to: string) => Partial<ProbeResult>;
  readonly hasNoPolicies?: boolean;
  readonly networkUnavailable?: { node: string; reason: string }[];
}

function run({ faults = {}, answers = () => true, probe, hasNoPolicies = true, networkUnavailable }: Sketch) {
  const evidence = simulate({
    size: NODES.length,
    agent(node) {
      const fault = {
        kind: "route",
        cause: "",
        fix: "",
        nodes: NODES,
        breaksTraffic: false,
        ranges: [],
      } as const;
      const host = {
        lookups: 9,
        pods: [podOf(node)],
        faults: faults[node] ? [{ ...fault, ...faults[node] }] : [],
      };
      const results = NODES.filter((to) => to !== node).map((to) =>
        result("tunnel", to, true, probe?.(node, to)),
      );
      return {
        probes: [answer({ node, startedAt: 0, durationMs: 0, omitted: 0, results, host })],
        podProbes: NODES.flatMap((to) => [
          { node: to, address: podOf(to), isGateway: false, isFromPods: true, answered: answers(node, to) },
          {
            node: to,
            address: podOf(to).replace(/2$/, "1"),
            isGateway: true,
            isFromPods: true,
            answered: true,
          },
        ]),
      };
    },
  });
  const report = diagnose({ ...evidence, mesh: { ...evidence.mesh, hasNoPolicies, networkUnavailable } });
  const findings = report.findings.map(
    ({ severity, code, objects }) => `${severity} ${code} ${objects[0]?.name}`,
  );
  return findings.length > 0 ? findings : [report.result];
}

const onlyOwnNode = (from: string, to: string) => to !== "n2" || from === "n2";

describe("a fault in a kernel", () => {
  it("is an error only if its range has a pod", () => {
    const within = (range: string) => run({ faults: { n1: { ranges: [range] } } });
    assert.deepEqual(within("10.244.1.0/25"), ["error route-diverted n1"]);
    assert.deepEqual(within("10.244.1.128/25"), ["warning route-diverted n1"]);
  });

  it("becomes the error if the pods of its node do not answer", () => {
    const faults = { n2: { kind: "barrier" } } as const;
    assert.deepEqual(run({ faults }), ["warning barrier-drops n2"]);
    assert.deepEqual(run({ faults, answers: onlyOwnNode }), ["error barrier-drops n2"]);
  });

  it("explains the lost probes of a tunnel address", () => {
    const probe = (...ends: string[]) => (ends.includes("n1") ? result("tunnel", ends[1] ?? "", false) : {});
    assert.deepEqual(run({ faults: { n1: { kind: "collision" } }, probe }), ["warning network-collision n1"]);
    const answers = (from: string, to: string) => (from === "n1") === (to === "n1");
    const [first] = run({ faults: { n1: { kind: "collision" } }, probe, answers, hasNoPolicies: false });
    assert.match(first ?? "", /^error /, "a dead tunnel is not hidden");
  });
});

describe("pods that answer only their own node", () => {
  it("are an error, unless a NetworkPolicy may isolate them", () => {
    assert.deepEqual(run({}), ["healthy"]);
    assert.deepEqual(run({ answers: onlyOwnNode }), ["error pods-unreachable n2"]);
    assert.deepEqual(run({ answers: onlyOwnNode, hasNoPolicies: false }), ["warning pods-unreachable n2"]);
  });

  it("are not excused by lost packets", () => {
    const probe = (...ends: string[]) => ({ burst: { sent: 20, received: ends.includes("n2") ? 12 : 20 } });
    assert.deepEqual(run({ answers: onlyOwnNode, probe }), [
      "error pods-unreachable n2",
      "warning packet-loss n2",
    ]);
  });

  it("are no finding if they have been deleted meanwhile", () => {
    assert.deepEqual(run({ answers: (_, to) => to !== "n2" }), ["healthy"]);
  });
});

describe("probes", () => {
  it("that a host could not send are not a success, although the other end gets replies", () => {
    const small = { size: 84, sent: 4, received: 0, error: { code: "EPERM" } };
    assert.deepEqual(run({ probe: (from) => (from === "n1" ? { small } : {}) }), ["incomplete"]);
  });

  it("that only TCP answers prove the path", () => {
    const small = { size: 84, sent: 4, received: 0 };
    assert.deepEqual(run({ probe: () => ({ small, connects: true }) }), ["healthy"]);
  });

  it("show heavy loss at the node that all lossy paths share, but not a few lost packets", () => {
    const losing = (lost: number) =>
      run({ probe: (...ends) => ({ burst: { sent: 20, received: ends.includes("n3") ? 20 - lost : 20 } }) });
    assert.deepEqual([losing(6), losing(2)], [["warning packet-loss n3"], ["healthy"]]);
  });
});

it("the condition NetworkUnavailable is an error", () => {
  const networkUnavailable = [{ node: "n3", reason: "CalicoIsDown" }];
  assert.deepEqual(run({ networkUnavailable }), ["error network-unavailable n3"]);
});
