/** Checks that every node has a working agent, and that the agents agree on their settings. */
import { networkOf, parseInterfaceAddress } from "../../ip/index.ts";
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  annotationsOf,
  compareBytes,
  type NodeObject,
  readGranularity,
  runsKilomesh,
} from "../../mesh/index.ts";
import type { NoAnswer } from "../cluster/index.ts";
import { type AgentEvidence, liveStatus, type MeshEvidence } from "./evidence.ts";
import { type Finding, type FindingCode, groupBy, listOf, nodeObjects, type Unchecked } from "./findings.ts";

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
    if (agent.status.ok || agent.status.reason === "unsupported") return runningAgent(name, agent);
    // Agents also run outside the DaemonSet: as a host service, or in Kilo's during a migration.
    const runsElsewhere =
      context.alive.has(name) && (mesh.podsUnavailable !== undefined || !runsKilomesh(node));
    if (agent.status.reason === "no-pod" && runsElsewhere) return [];
    return silentAgent(name, agent.status, context);
  });
  // Messages name addresses and pods, so those of one outage are rarely equal.
  const groupKey = ({ code, severity, cause }: Finding) =>
    `${code} ${severity} ${cause.replaceAll(/\S*\d\S*/g, "")}`;
  return groupBy(findings, groupKey).map((group) => ({
    ...group[0],
    objects: group.flatMap(({ objects }) => objects),
  }));
}

function runningAgent(node: string, { status, readiness }: AgentEvidence): Finding[] {
  const objects = nodeObjects(node);
  // The planner's problems say why a node is excluded from the mesh.
  const fromStatus = status.ok ? status.value.notReady.filter((reason) => !reason.startsWith("device:")) : [];
  const reasons = readiness?.ok ? readiness.value : fromStatus;
  if (reasons.length > 0) {
    const cause = `the agent is not ready: ${reasons.join("; ")}`;
    const fix = `Remove the cause, which the agent retries by itself. For details, ${READ_LOG}.`;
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
  return [{ code: "agent-api-error", severity: "warning", objects, cause, fix }];
}

function silentAgent(node: string, { reason, message }: NoAnswer, context: AgentContext): Finding[] {
  if (reason === "forbidden") return [];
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
  const [severity, fix] =
    symptoms.length > 0
      ? ([
          "error",
          `Check that the machine is up and online, and ${READ_LOG}. If it is gone, delete the Node.`,
        ] as const)
      : (["warning", `Check that the API server reaches the node's kubelet, and ${READ_LOG}.`] as const);
  return [
    {
      ...finding,
      code: "agent-unreachable",
      severity,
      cause: `cannot reach the agent: ${finding.cause}`,
      fix,
    },
  ];
}

/** Nodes whose agent gave no live status. */
export function uncheckedAgents({ agents }: MeshEvidence): Unchecked[] {
  return [...agents].flatMap(([node, { status, readiness }]): Unchecked[] => {
    if (liveStatus(status) !== undefined) return [];
    const checks = ["clocks", "paths", "forwarding", "credentials"] as const;
    if (status.ok) return [{ checks, nodes: [node], reason: "the agent is too old to report them" }];
    const isDown = status.reason === "unreachable" || status.reason === "timeout";
    const reason = isDown ? "the agent cannot be reached" : status.message;
    return [{ checks: readiness?.ok ? checks : ["agents", ...checks], nodes: [node], reason }];
  });
}

/** A value that all agents must share. */
interface Setting {
  readonly code: FindingCode;
  readonly name: string;
  /** From the agent's status, or else from what it announces on its Node. */
  read(agent: AgentEvidence | undefined, node: NodeObject): string | undefined;
  /** Wins a tie. */
  readonly expected?: string | undefined;
  readonly flag?: string | undefined;
}

function settings({ input: { options } }: MeshEvidence): Setting[] {
  const of = (agent: AgentEvidence | undefined) => liveStatus(agent?.status)?.settings;
  return [
    {
      code: "granularity-mixed",
      name: "granularity",
      flag: "--mesh-granularity",
      expected: options.granularity,
      read: (agent, node) =>
        of(agent)?.granularity ?? readGranularity(annotationsOf(node)[ANNOTATIONS.granularity] ?? ""),
    },
    {
      code: "subnet-mixed",
      name: "subnet",
      flag: "--subnet",
      expected: options.subnet.text,
      read(agent, node) {
        const address = parseInterfaceAddress(annotationsOf(node)[ANNOTATIONS.wireguardIP] ?? "");
        return of(agent)?.subnet ?? (address && networkOf(address).text);
      },
    },
    {
      code: "topology-label-mixed",
      name: "topology label",
      flag: "--topology-label",
      expected: options.topologyLabel,
      read: (agent) => of(agent)?.topologyLabel,
    },
    {
      code: "version-mixed",
      name: "version",
      // The annotation's version may have a suffix that reports a WireGuard failure.
      read: (_agent, node) =>
        runsKilomesh(node) ? annotationsOf(node)[AGENT_ANNOTATION]?.split(/[ +]/)[0] : undefined,
    },
  ];
}

/** Reports the agents that differ from the majority. The annotations of a dead node do not count. */
export function settingFindings(mesh: MeshEvidence, alive: ReadonlySet<string>): Finding[] {
  const nodes = mesh.input.nodes.filter(({ metadata }) => alive.has(metadata.name));
  const mixed = settings(mesh).flatMap(({ code, name, flag, expected, read }) => {
    const values = nodes.flatMap((node) => {
      const value = read(mesh.agents.get(node.metadata.name), node);
      return value === undefined ? [] : [{ node: node.metadata.name, value }];
    });
    const rank = (group: typeof values) => group.length + (group[0]?.value === expected ? 0.5 : 0);
    const [majority, ...others] = groupBy(values, ({ value }) => value).sort(
      (a, b) => rank(b) - rank(a) || compareBytes(b[0].value, a[0].value),
    );
    if (majority === undefined) return [];
    const common = majority[0].value;
    return others.map(
      (group): Finding => ({
        code,
        severity: flag === undefined ? "warning" : "error",
        objects: nodeObjects(...group.map(({ node }) => node)),
        cause: `the agent's ${name} is ${group[0].value}, but it is ${common} on ${listOf(majority.map(({ node }) => node))}`,
        fix:
          flag === undefined
            ? "Finish the upgrade or the rollback. `kubectl rollout status` on the agents' DaemonSet shows its progress."
            : `Restart the agent with \`${flag}=${common}\`, or finish the rollout that changes all agents.`,
        details: { value: group[0].value, majority: common },
      }),
    );
  });
  const kilo = nodes.filter((node) => !runsKilomesh(node)).map(({ metadata }) => metadata.name);
  if (kilo.length === 0) return mixed;
  const cause = "the node runs Kilo's agent, so all agents follow Kilo's rules";
  const fix = "Finish the migration by replacing the remaining Kilo agents with Kilomesh's.";
  return [...mixed, { code: "kilo-agent", severity: "warning", objects: nodeObjects(...kilo), cause, fix }];
}
