/** The flags of the commands that read a cluster's mesh. */
import { parseArgs } from "node:util";
import type { AgentSettings, MeshSelection } from "../../inspection/index.ts";
import { choiceFlag } from "../framework/flag-types.ts";
import { type Flag, type FlagArgument, type FlagValues, flagValues } from "../framework/flags.ts";
import { AGENT_FLAGS, meshOptions, TOPOLOGY_FLAGS } from "../kg/flags.ts";
import { INSTALLATION_FLAGS } from "./clients.ts";

/** Kilo's global flags, and the agent settings that the cluster may not reveal. */
export const MESH_FLAGS = {
  ...INSTALLATION_FLAGS,
  granularity: choiceFlag({
    name: "mesh-granularity",
    choices: ["auto", "location", "full", "cross"],
    default: "auto",
    help: "Granularity of the mesh; auto reads it from the Nodes",
  }),
  subnet: override(TOPOLOGY_FLAGS.subnet, "Range of the tunnel addresses; read from the Nodes by default"),
  topologyLabel: override(
    TOPOLOGY_FLAGS.topologyLabel,
    "Node label that names the location; read from the DaemonSet by default",
  ),
  port: override(TOPOLOGY_FLAGS.port, "UDP port that `connect` listens on; other commands ignore it"),
  backend: AGENT_FLAGS.backend,
} as const;

export type MeshValues = FlagValues<typeof MESH_FLAGS>;

export function meshSelection({
  namespace,
  daemonSet,
  granularity = "auto",
  subnet,
  topologyLabel,
}: Pick<MeshValues, "namespace" | "daemonSet"> & Partial<MeshValues>): MeshSelection {
  return {
    namespace,
    daemonSet,
    isNamespaceGiven: namespace !== INSTALLATION_FLAGS.namespace.default,
    isDaemonSetGiven: daemonSet !== INSTALLATION_FLAGS.daemonSet.default,
    parseAgentSettings,
    overrides: { granularity: granularity === "auto" ? undefined : granularity, subnet, topologyLabel },
  };
}

/** An agent flag whose default comes from the cluster. */
function override<T>(flag: Flag<T>, help: string): Flag<T | undefined> {
  return { ...flag, help, default: undefined, defaultText: undefined };
}

const AGENT_SETTINGS = { ...TOPOLOGY_FLAGS, acceptNamespace: AGENT_FLAGS.acceptNamespace };

/** Skips flags that only another version knows, and values that come from the pod's environment. */
function parseAgentSettings(args: string[]): AgentSettings {
  const flags: Flag<unknown>[] = Object.values(AGENT_SETTINGS);
  const { values } = parseArgs({
    args,
    options: Object.fromEntries(
      flags.map(({ name, value }) => [
        name,
        { type: value === undefined ? "boolean" : "string", multiple: true },
      ]),
    ),
    strict: false,
  });
  const found = flags.flatMap((flag): FlagArgument[] => {
    const texts = [values[flag.name] ?? []]
      .flat()
      .map(String)
      .filter((text) => isValid(flag, text));
    return (flag.repeatable ? texts : texts.slice(-1)).map((text) => [flag, text]);
  });
  const parsed = flagValues(AGENT_SETTINGS, found).values;
  return { options: meshOptions(parsed), mtu: parsed.mtu, acceptNamespace: parsed.acceptNamespace };
}

function isValid(flag: Flag<unknown>, text: string): boolean {
  try {
    flag.parse(text, undefined);
    return !text.includes("$(");
  } catch {
    return false;
  }
}
