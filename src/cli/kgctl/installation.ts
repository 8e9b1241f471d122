/** Finds the agents' DaemonSet, and reads their settings from it. */
import { parseArgs } from "node:util";
import {
  CONFIG_MAPS,
  DAEMON_SETS,
  type DaemonSetObject,
  fieldsOf,
  isForbidden,
  isNotFound,
  type KubeClient,
} from "../../kube/index.ts";
import { ACCEPT_CONFIG_MAP, type Acceptance, readAcceptance } from "../../mesh/index.ts";
import { InputError } from "../framework/errors.ts";
import { type Flag, type FlagArgument, type FlagValues, flagValues } from "../framework/flags.ts";
import { AGENT_FLAGS, TOPOLOGY_FLAGS } from "../kg/flags.ts";
import { INSTALLATION_FLAGS } from "./clients.ts";

const AGENT_SETTINGS = { ...TOPOLOGY_FLAGS, acceptNamespace: AGENT_FLAGS.acceptNamespace };

export interface Installation {
  /** Absent if there is none, if several could be meant, or if the user may not read it. */
  readonly daemonSet: DaemonSetObject | undefined;
  /** The agents' flags as the DaemonSet gives them, or their defaults. */
  readonly agentFlags: FlagValues<typeof AGENT_SETTINGS>;
  /** Undefined if all networks of other clusters are accepted, or if the user may not read the list. */
  readonly accepts: Acceptance | undefined;
}

type Selection = Pick<FlagValues<typeof INSTALLATION_FLAGS>, "namespace" | "daemonSet">;

export async function readInstallation(client: KubeClient, selection: Selection): Promise<Installation> {
  const daemonSet = await findDaemonSet(client, selection);
  const agentFlags = agentFlagsOf(daemonSet);
  const list = await ifVisible(
    client.get(CONFIG_MAPS, ACCEPT_CONFIG_MAP, { namespace: agentFlags.acceptNamespace }),
  );
  return { daemonSet, agentFlags, accepts: list && readAcceptance(list.data ?? {}).acceptance };
}

/** A user who may only read Nodes and Peers can still use most commands. */
function ifVisible<T>(request: Promise<T>): Promise<T | undefined> {
  return request.catch((error: unknown) => {
    if (isNotFound(error) || isForbidden(error)) return undefined;
    throw error;
  });
}

/** Without `--daemonset`, falls back to the only DaemonSet in any namespace that has Kilomesh's or Kilo's label. */
async function findDaemonSet(
  client: KubeClient,
  { namespace, daemonSet }: Selection,
): Promise<DaemonSetObject | undefined> {
  const isExplicit = daemonSet !== INSTALLATION_FLAGS.daemonSet.default;
  const request = client.get(DAEMON_SETS, daemonSet, { namespace }).catch((error: unknown) => {
    // After a typo in the name, planning with the default settings would give wrong results silently.
    if (isExplicit && isNotFound(error))
      throw new InputError(`cannot use --daemonset: there is no DaemonSet ${namespace}/${daemonSet}`);
    throw error;
  });
  const named = await ifVisible(request);
  if (named !== undefined || isExplicit) return named;
  const labelSelector =
    "app.kubernetes.io/name in (kilomesh,kilo),app.kubernetes.io/component notin (tunnel)";
  const isDefault = namespace === INSTALLATION_FLAGS.namespace.default;
  const found = await ifVisible(
    client.list(DAEMON_SETS, { labelSelector, namespace: isDefault ? undefined : namespace }),
  );
  return found?.items.length === 1 ? found.items[0] : undefined;
}

/** Skips flags that only another version knows, and values that come from the pod's environment. */
function agentFlagsOf(daemonSet: DaemonSetObject | undefined): Installation["agentFlags"] {
  const { containers } = fieldsOf(fieldsOf(fieldsOf(daemonSet?.spec).template).spec);
  const { command, args } = fieldsOf(Array.isArray(containers) ? containers[0] : undefined);
  const flags: Flag<unknown>[] = Object.values(AGENT_SETTINGS);
  const { values } = parseArgs({
    args: [command, args].flat().filter((arg) => typeof arg === "string"),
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
  return flagValues(AGENT_SETTINGS, found).values;
}

function isValid(flag: Flag<unknown>, text: string): boolean {
  try {
    flag.parse(text, undefined);
    return !text.includes("$(");
  } catch {
    return false;
  }
}
