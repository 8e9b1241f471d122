/** Flags that select clusters, and the API clients for them. Kubeconfig contexts work as in kubectl. */
import type { ClusterContext } from "../../clustermesh/index.ts";
import { createKubeClient, type KubeClient } from "../../kube/index.ts";
import { type KubectlFlags, loadKubectlConfig } from "../../kube/kubectl/index.ts";
import { shellQuote } from "../../text/index.ts";
import { UsageError } from "../framework/errors.ts";
import { optionalFlag, repeatedFlag, stringFlag } from "../framework/flag-types.ts";
import { type FlagValues, flagError } from "../framework/flags.ts";
import { AGENT_FLAGS } from "../kg/flags.ts";

const KUBECONFIG_FLAGS = {
  kubeconfig: optionalFlag({
    name: "kubeconfig",
    value: "FILE",
    help: "Path to the kubeconfig; defaults to $KUBECONFIG or ~/.kube/config",
  }),
  as: optionalFlag({ name: "as", value: "USER", help: "User or service account to impersonate" }),
  asGroups: repeatedFlag({ name: "as-group", value: "GROUP", help: "Group to impersonate; once for each" }),
} as const;

/** For commands that work on several clusters. */
export const CONTEXT_FLAGS = {
  ...KUBECONFIG_FLAGS,
  contexts: repeatedFlag({
    name: "context",
    value: "[NAME=]CONTEXT",
    help: "Context of a cluster; once for each. NAME is its name in the mesh, and defaults to the context's name",
  }),
  hub: optionalFlag({
    name: "hub",
    value: "NAME",
    help: "Cluster that holds the ClusterMesh and its controller; defaults to the first --context",
  }),
} as const;

/** For commands that work on one cluster. */
export const CLUSTER_FLAGS = {
  ...KUBECONFIG_FLAGS,
  context: optionalFlag({
    name: "context",
    value: "CONTEXT",
    help: "Context to use; defaults to the current one",
  }),
} as const;

/** For commands that work on the agents of one cluster. */
export const INSTALLATION_FLAGS = {
  ...CLUSTER_FLAGS,
  master: AGENT_FLAGS.master,
  namespace: stringFlag({
    name: "namespace",
    short: "n",
    value: "NAMESPACE",
    default: "kube-system",
    help: "Namespace of the agents",
  }),
  daemonSet: stringFlag({
    name: "daemonset",
    value: "NAME",
    default: "kilomesh",
    help: "Name of the agents' DaemonSet",
  }),
} as const;

interface ContextValues extends FlagValues<typeof CONTEXT_FLAGS> {
  /** Clusters that no longer exist. Their contexts may be missing, and they are not contacted. */
  readonly gone?: readonly string[];
}

export interface ContextMember extends ClusterContext {
  readonly context: string;
}

/** Runs `action` with a client for each context, and closes them. @throws UsageError, ConfigError */
export async function withContexts<T>(
  values: ContextValues,
  minimum: 1 | 2,
  action: (hub: ContextMember, others: readonly ContextMember[]) => Promise<T>,
): Promise<T> {
  const entries = values.contexts.map(parseContext);
  const duplicate = entries.find(
    ({ name }, index) => entries.findIndex((each) => each.name === name) !== index,
  );
  if (duplicate !== undefined)
    throw flagError(CONTEXT_FLAGS.contexts, `two clusters are named ${duplicate.name}`);
  if (entries.length < minimum)
    throw new UsageError(
      `--context must name at least ${minimum === 1 ? "the hub" : "the hub and one other cluster"}`,
    );
  const hubEntry = entries.find(({ name }) => name === (values.hub ?? name));
  if (hubEntry === undefined)
    throw flagError(CONTEXT_FLAGS.hub, `no --context has this name (${values.hub})`);
  const toMember = ({ name, context }: typeof hubEntry) => ({
    name,
    context,
    ...connect({ ...values, context: values.gone?.includes(name) ? hubEntry.context : context }),
  });
  const hub = toMember(hubEntry);
  const others = entries.filter((entry) => entry !== hubEntry).map(toMember);
  try {
    return await action(hub, others);
  } finally {
    for (const { client } of [hub, ...others]) client.close();
  }
}

/** Like `withContexts`, but falls back to the current context. */
export async function withHub<T>(
  values: ContextValues,
  action: (hub: ClusterContext) => Promise<T>,
): Promise<T> {
  if (values.contexts.length > 0 || values.hub !== undefined) return withContexts(values, 1, action);
  const hub = {
    name: "the current context",
    ...connect(values),
  };
  return action(hub).finally(() => hub.client.close());
}

/** Runs `action` with a client for the selected cluster, and closes it. @throws ConfigError */
export async function withInstallation<T>(
  values: FlagValues<typeof CLUSTER_FLAGS> & KubectlFlags,
  action: (client: KubeClient) => Promise<T>,
): Promise<T> {
  const { client } = connect(values);
  return action(client).finally(() => client.close());
}

/** For `check` and `clean-up`, which run as Jobs of the chart. In a pod, they default to the pod's own cluster. */
export const withOwnInstallation: typeof withInstallation = (values, action) =>
  withInstallation({ ...values, preferServiceAccount: true }, action);

function connect(flags: KubectlFlags) {
  const config = loadKubectlConfig(flags);
  return { config, client: createKubeClient({ config, userAgent: "kgctl" }) };
}

/** Context names of cloud providers contain characters that a cluster name in a ClusterMesh may not. */
function parseContext(text: string): { readonly name: string; readonly context: string } {
  const [, name = text, context = text] = /^([a-z0-9-]+)=(.+)$/.exec(text) ?? [];
  if (/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name)) return { name, context };
  throw flagError(
    CONTEXT_FLAGS.contexts,
    `a cluster name must be a DNS label of a-z, 0-9 and -; use --context NAME=${shellQuote(context)}`,
  );
}
