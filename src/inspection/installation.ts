/** Finds the agents' DaemonSet, and reads their settings from it. */
import {
  CONFIG_MAPS,
  DAEMON_SETS,
  type DaemonSetObject,
  type Fields,
  fieldsOf,
  ignoreUnreadable,
  isNotFound,
  itemsOf,
  type KubeClient,
} from "../kube/index.ts";
import { ACCEPT_CONFIG_MAP, type Acceptance, type MeshOptions, readAcceptance } from "../mesh/index.ts";
import { InputError } from "../runtime/index.ts";

export interface InstallationSelection {
  readonly namespace: string;
  readonly daemonSet: string;
  /** False for a default, which lets a DaemonSet with another namespace or name be found. */
  readonly isNamespaceGiven: boolean;
  readonly isDaemonSetGiven: boolean;
  /** Interprets the command line of the agents, which is empty if it cannot be read. */
  readonly parseAgentSettings: (args: string[]) => AgentSettings;
}

export interface AgentSettings {
  readonly options: MeshOptions;
  /** Undefined if each agent chooses its own. */
  readonly mtu: number | undefined;
  readonly acceptNamespace: string;
}

export interface Installation {
  /** Absent if there is none, if several could be meant, or if the user may not read it. */
  readonly daemonSet: DaemonSetObject | undefined;
  /** The agents' settings as the DaemonSet gives them, or their defaults. */
  readonly settings: AgentSettings;
  /** Undefined if all networks of other clusters are accepted, or if the user may not read the list. */
  readonly accepts: Acceptance | undefined;
}

/** Skips what the user may not read, because most commands need only the Nodes and Peers. */
export async function readInstallation(
  client: KubeClient,
  selection: InstallationSelection,
): Promise<Installation> {
  const daemonSet = await findDaemonSet(client, selection);
  const settings = selection.parseAgentSettings(commandLineOf(daemonSet));
  const list = await client
    .get(CONFIG_MAPS, ACCEPT_CONFIG_MAP, { namespace: settings.acceptNamespace })
    .catch(ignoreUnreadable);
  return { daemonSet, settings, accepts: list && readAcceptance(list.data ?? {}).acceptance };
}

/** Without `--daemonset`, falls back to the only DaemonSet in any namespace that has Kilomesh's or Kilo's label. */
async function findDaemonSet(
  client: KubeClient,
  { namespace, daemonSet, isNamespaceGiven, isDaemonSetGiven }: InstallationSelection,
): Promise<DaemonSetObject | undefined> {
  const request = client.get(DAEMON_SETS, daemonSet, { namespace }).catch((error: unknown) => {
    // After a typo in the name, planning with the default settings would give wrong results silently.
    if (isDaemonSetGiven && isNotFound(error))
      throw new InputError(`cannot use --daemonset: there is no DaemonSet ${namespace}/${daemonSet}`);
    throw error;
  });
  const named = await request.catch(ignoreUnreadable);
  if (named !== undefined || isDaemonSetGiven) return named;
  const labelSelector =
    "app.kubernetes.io/name in (kilomesh,kilo),app.kubernetes.io/component notin (tunnel)";
  const found = await client
    .list(DAEMON_SETS, { labelSelector, namespace: isNamespaceGiven ? namespace : undefined })
    .catch(ignoreUnreadable);
  return found?.items.length === 1 ? found.items[0] : undefined;
}

/** The spec of the pods of a DaemonSet or Deployment. */
export function podSpecOf(workload: unknown): Fields {
  return fieldsOf(fieldsOf(fieldsOf(fieldsOf(workload).spec).template).spec);
}

/** The command and the arguments of the first container of those pods. */
export function commandLineOf(workload: unknown): string[] {
  const { command, args } = fieldsOf(itemsOf(podSpecOf(workload).containers)[0]);
  return [...itemsOf(command), ...itemsOf(args)].map(String);
}
