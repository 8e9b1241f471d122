/** Turns what the agents found in their kernels into findings. */
import { containsAddress, parseAddress, parsePrefix } from "../../ip/index.ts";
import type { HostFault, HostReport } from "../probe-report.ts";
import { type AgentEvidence, liveStatus, type MeshEvidence } from "./evidence.ts";
import { type Finding, type FindingCode, nodeObjects, uniqueSorted } from "./findings.ts";

const CODES: Readonly<Record<HostFault["kind"], FindingCode>> = {
  barrier: "barrier-drops",
  collision: "network-collision",
  "pod-link": "pod-link-down",
  route: "route-diverted",
};

/** A round that finds a fault is repeated, so the last one has those that persist. */
export function hostReport({ probes }: Pick<AgentEvidence, "probes">): HostReport | undefined {
  return probes.flatMap((reply) => (reply.ok ? (reply.value.host ?? []) : [])).at(-1);
}

export interface NodeFault extends HostFault {
  /** The node that reports it. */
  readonly node: string;
}

/** `breaksTraffic` is also set for a fault whose ranges contain a pod. */
export function hostFaults(agents: MeshEvidence["agents"]): NodeFault[] {
  // A pod is silent if the fault is on its own node.
  const pods = [...agents.values()]
    .flatMap((agent) => hostReport(agent) ?? [])
    .flatMap((report) => [...report.pods, ...(report.silentPods ?? [])])
    .flatMap((text) => parseAddress(text) ?? []);
  const hasPod = (range: string) => {
    const prefix = parsePrefix(range);
    return prefix !== undefined && pods.some((pod) => containsAddress(prefix, pod));
  };
  return [...agents].flatMap(([node, agent]) => {
    // `forwarding-disabled` says it better.
    if (liveStatus(agent.status)?.forwarding.enabled === false) return [];
    const faults = (hostReport(agent)?.faults ?? []).map((fault) => ({
      ...fault,
      node,
      breaksTraffic: fault.breaksTraffic || fault.ranges.some(hasPod),
    }));
    const hasCause = faults.some(({ kind }) => kind === "route" || kind === "collision");
    return faults.filter(({ kind }) => kind !== "barrier" || !hasCause);
  });
}

/** Whether the fault can explain lost packets that travel over these nodes. */
export function affects({ node, nodes }: NodeFault, path: readonly string[]): boolean {
  return path.includes(node) && nodes.some((other) => other !== node && path.includes(other));
}

export function hostFinding({ kind, node, nodes, cause, fix, breaksTraffic }: NodeFault): Finding {
  return {
    // A newer agent may report a kind that this version lacks.
    code: Object.hasOwn(CODES, kind) ? CODES[kind] : "route-diverted",
    severity: breaksTraffic ? "error" : "warning",
    objects: nodeObjects(node),
    cause,
    fix,
    details: { nodes: uniqueSorted(nodes.filter((other) => other !== node)) },
  };
}

export function unavailableNetworkFindings({ networkUnavailable = [] }: MeshEvidence): Finding[] {
  const patch = {
    status: { conditions: [{ type: "NetworkUnavailable", status: "False", reason: "MeshIsUp" }] },
  };
  return networkUnavailable.map(({ node, reason }) => ({
    code: "network-unavailable",
    severity: "error",
    objects: nodeObjects(node),
    cause: `the Node has the condition NetworkUnavailable (${reason}), so pods are not scheduled there`,
    fix: `If a removed CNI or a cloud's route controller has set it, run \`kubectl patch node NAME --subresource=status -p '${JSON.stringify(patch)}'\`. Otherwise repair that CNI.`,
  }));
}
