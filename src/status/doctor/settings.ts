/** Checks that the agents agree on their settings and version. */
import { networkOf, parseInterfaceAddress } from "../../ip/index.ts";
import {
  ANNOTATIONS,
  agentInfoOf,
  annotationsOf,
  compareBytes,
  type NodeObject,
  readGranularity,
  runsKilomesh,
} from "../../mesh/index.ts";
import { shellQuote } from "../../text/index.ts";
import { type AgentEvidence, liveStatus, type MeshEvidence } from "./evidence.ts";
import { type Finding, type FindingCode, groupBy, listOf, nodeObjects } from "./findings.ts";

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
      code: "compatibility-mixed",
      name: "CNI compatibility",
      flag: "--compatibility",
      expected: flagValue(options.compatibility),
      read: (agent) => flagValue(of(agent)?.compatibility),
    },
    {
      code: "version-mixed",
      name: "version",
      read: (_agent, node) => (runsKilomesh(node) ? agentInfoOf(node).version : undefined),
    },
  ];
}

/** The flag has no value `none`. */
function flagValue(compatibility: string | undefined): string | undefined {
  return compatibility === "none" ? '""' : compatibility;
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
        severity: flag === undefined || isMigration(group[0].value, common) ? "warning" : "error",
        objects: nodeObjects(...group.map(({ node }) => node)),
        cause: `the agent's ${name} is ${group[0].value}, but it is ${common} on ${listOf(majority.map(({ node }) => node))}`,
        fix:
          flag === undefined
            ? "Finish the upgrade or the rollback. `kubectl rollout status` on the agents' DaemonSet shows its progress."
            : `Restart the agent with \`${flag}=${shellQuote(common)}\`, or finish the rollout that changes all agents.`,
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

/** Agents keep their tunnels while a mesh changes between these two granularities. */
function isMigration(...values: string[]): boolean {
  return values.includes("full") && values.includes("cross");
}
