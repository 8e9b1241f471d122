/** Checks that every node has a working agent. */
import { runsKilomesh } from "../../mesh/index.ts";
import type { NoAnswer } from "../cluster/index.ts";
import { type AgentEvidence, liveStatus, type MeshEvidence } from "./evidence.ts";
import { type Finding, groupBy, listOf, nodeObjects, type Unchecked } from "./findings.ts";

export interface AgentContext {
  /** The nodes that have checked in recently. */
  readonly alive: ReadonlySet<string>;
  /** By node, the other nodes whose probes it does not answer. */
  readonly unanswered: ReadonlyMap<string, readonly string[]>;
  /** Nodes whose agent is known to fail because of a permission or credential. */
  readonly lockedOut: ReadonlySet<string>;
}

const READ_LOG = "read the log of the node's agent pod with `kubectl logs`";

export function agentFindings(mesh: MeshEvidence, context: AgentContext): Finding[] {
  const findings = mesh.input.nodes.flatMap((node) => {
    const { name } = node.metadata;
    const agent = mesh.agents.get(name);
    if (agent === undefined || context.lockedOut.has(name)) return [];
    if (agent.status.ok || agent.status.reason === "unsupported") return runningAgent(name, agent, context);
    // Agents also run outside the DaemonSet: as a host service, or in Kilo's during a migration.
    const runsElsewhere =
      context.alive.has(name) && (mesh.podsUnavailable !== undefined || !runsKilomesh(node));
    if (agent.status.reason === "no-pod" && runsElsewhere) return [];
    return silentAgent(name, agent.status, context);
  });
  // Messages name addresses and pods, so those of one outage are rarely equal.
  const groupKey = ({ code, severity, cause }: Finding) =>
    `${code} ${severity} ${cause.replaceAll(/\S*\d\S*/g, "")}`;
  return groupBy(findings, groupKey).map((group) => {
    const [first] = group;
    const isSame = group.every(({ cause }) => cause === first.cause);
    const cause = isSame ? first.cause : `for example on ${first.objects[0]?.name}: ${first.cause}`;
    return { ...first, cause, objects: group.flatMap(({ objects }) => objects) };
  });
}

function runningAgent(
  node: string,
  { status, readiness }: AgentEvidence,
  { alive }: AgentContext,
): Finding[] {
  const objects = nodeObjects(node);
  // The planner's problems say why a node is excluded from the mesh.
  const fromStatus = status.ok ? status.value.notReady.filter((reason) => !reason.startsWith("device:")) : [];
  const reasons = readiness?.ok ? readiness.value : fromStatus;
  if (reasons.length > 0) {
    const cause = `the agent is not ready: ${reasons.join("; ")}`;
    const fix = `Remove the cause; the agent keeps retrying. For details, ${READ_LOG}.`;
    return [{ code: "agent-unready", severity: "error", objects, cause, fix }];
  }
  const failure = liveStatus(status)?.api.lastError;
  // A denial has its own finding. Kilo's CRD has no status, and agents race for the Lease.
  if (failure === undefined || [403, 404, 409].includes(failure.status ?? 0)) return [];
  const fix =
    failure.status === 401
      ? "Renew the agent's credential. Deleting its pod gives it a new service account token."
      : "Check that the node reaches the API server without the mesh. The chart's `api.server` sets the address.";
  const cause = `the agent's last request to the API server failed: ${failure.message}`;
  return [{ code: "agent-api-error", severity: alive.has(node) ? "warning" : "error", objects, cause, fix }];
}

function silentAgent(node: string, { reason, message }: NoAnswer, context: AgentContext): Finding[] {
  if (reason === "forbidden" || reason === "not-asked") return [];
  const probers = context.unanswered.get(node) ?? [];
  const symptoms = [
    ...(context.alive.has(node) ? [] : ["the node does not check in, so it is excluded from the mesh"]),
    ...(probers.length === 0 ? [] : [`it does not answer the probes of ${listOf(probers)}`]),
  ];
  const finding = {
    severity: "error",
    objects: nodeObjects(node),
    cause: [message, ...symptoms].join("; "),
  } as const;
  if (reason === "no-pod") {
    const fix =
      "Install the chart, and check that its `nodeSelector` and `tolerations` cover the node. If the machine is gone, delete the Node.";
    return [{ ...finding, code: "agent-missing", fix }];
  }
  if (reason === "pod-not-running" || reason === "starting") {
    const fix = `Run \`kubectl describe\` on the node's agent pod, and ${READ_LOG}.`;
    return [{ ...finding, code: "agent-unready", fix }];
  }
  const unreachable = {
    ...finding,
    code: "agent-unreachable",
    cause: `cannot reach the agent: ${finding.cause}`,
  } as const;
  if (symptoms.length > 0)
    return [
      {
        ...unreachable,
        fix: `Check that the machine is up and online, and ${READ_LOG}. If it is gone, delete the Node.`,
      },
    ];
  const fix = `Check that the API server reaches the node's kubelet, and ${READ_LOG}.`;
  return [{ ...unreachable, severity: "warning", fix }];
}

/** Nodes whose agent gave no live status. */
export function uncheckedAgents(
  { agents, podsUnavailable }: MeshEvidence,
  alive: ReadonlySet<string>,
): Unchecked[] {
  return [...agents].flatMap(([node, { status, readiness }]): Unchecked[] => {
    if (liveStatus(status) !== undefined) return [];
    const checks = ["clocks", "paths", "forwarding", "credentials"] as const;
    if (status.ok)
      return [{ checks, nodes: [node], reason: "an agent of version 0.1.0 (36eba79) does not report them" }];
    // There is nothing more to check on a node that has no agent and is outside the mesh.
    if (status.reason === "no-pod" && podsUnavailable === undefined && !alive.has(node)) return [];
    const isDown = status.reason === "unreachable" || status.reason === "timeout";
    const reason = isDown ? "the agent cannot be reached" : status.message;
    return [{ checks: readiness?.ok ? checks : ["agents", ...checks], nodes: [node], reason }];
  });
}
