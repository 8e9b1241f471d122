/** The result of a test, as `kgctl connectivity test -o json` prints it. Pure. */
import { attribute, type Finding } from "../status/doctor/index.ts";
import type { Check, Protocol, TestPod } from "./checks.ts";
import type { Outcome } from "./pod/index.ts";

export interface ConnectivityReport {
  /** Incremented when a field is removed or changes its meaning. */
  readonly version: 1;
  readonly result: "passed" | "failed";
  readonly pods: readonly TestedPod[];
  readonly checks: readonly CheckResult[];
  /** The fewest nodes that lie on all failed paths between pods, the likeliest first. */
  readonly suspects: readonly Pick<TestedPod, "cluster" | "node">[];
  /** What `kgctl doctor` finds. It runs only after a failure. */
  readonly findings: readonly (Finding<string> & { readonly cluster: string })[];
}

export interface TestedPod {
  readonly name: string;
  /** The name of its context. Empty for the current one. */
  readonly cluster: string;
  readonly node: string;
  readonly location: string;
  readonly addresses: readonly string[];
  /** Why it did not run, or could not be asked. The test has then failed. */
  readonly error?: string | undefined;
}

export interface CheckResult extends Outcome {
  readonly kind: Check["kind"];
  readonly protocol: Protocol;
  /** The names of pods. For `node`, the destination is the node of `to`. */
  readonly from: string;
  readonly to?: string | undefined;
  readonly address?: string | undefined;
}

/** @param errors by the pod's name */
export function buildReport(
  pods: readonly TestPod[],
  outcomes: ReadonlyMap<Check, Outcome>,
  errors: ReadonlyMap<string, string>,
): ConnectivityReport {
  const failed = [...outcomes].flatMap(([check, { result }]) => (result === "failed" ? check : []));
  return {
    version: 1,
    result: failed.length + errors.size === 0 ? "passed" : "failed",
    pods: pods.map(({ name, cluster, node, addresses }) => {
      return { name, cluster, node: node.name, location: node.location, addresses, error: errors.get(name) };
    }),
    checks: [...outcomes].map(([{ kind, protocol, from, to, task }, outcome]) => {
      const address = "address" in task ? task.address : undefined;
      return { kind, protocol, from: from.name, to: to?.name, address, ...outcome };
    }),
    suspects: suspectsOf(failed),
    findings: [],
  };
}

function suspectsOf(failed: readonly Check[]): ConnectivityReport["suspects"] {
  const nodesOn = ({ from, to = from }: Check) => {
    const isLocal = from.cluster === to.cluster && from.node.leader === to.node.leader;
    const leaders = isLocal ? [] : [to, from].map(({ cluster, node }) => [cluster, node.leader ?? node.name]);
    const ends = [to, from].map(({ cluster, node }) => [cluster, node.name]);
    return [...ends, ...leaders].map(([role = "", node = ""]) => ({ node, role }));
  };
  const direct = failed.filter(({ kind }) => kind === "pod" || kind === "transfer");
  return attribute(direct, nodesOn).map(({ node, role: cluster }) => ({ cluster, node }));
}
