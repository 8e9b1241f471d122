/** Flags that select clusters, and the API clients for them. Kubeconfig contexts work as in kubectl. */
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import type { ClusterContext } from "../../clustermesh/index.ts";
import { createKubeClient, interactiveHost, type KubeClient, loadClusterConfig } from "../../kube/index.ts";
import { UsageError } from "../framework/errors.ts";
import { optionalFlag, repeatedFlag, stringFlag } from "../framework/flag-types.ts";
import { type FlagValues, flagError } from "../framework/flags.ts";
import { AGENT_FLAGS } from "../kg/flags.ts";

/** For commands that work on several clusters. */
export const CONTEXT_FLAGS = {
  kubeconfig: optionalFlag({
    name: "kubeconfig",
    value: "FILE",
    help: "Path to the kubeconfig; defaults to $KUBECONFIG or ~/.kube/config",
  }),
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

/** For commands that work on the agents of one cluster. */
export const INSTALLATION_FLAGS = {
  kubeconfig: CONTEXT_FLAGS.kubeconfig,
  context: optionalFlag({
    name: "context",
    value: "CONTEXT",
    help: "Context to use; defaults to the current one",
  }),
  master: AGENT_FLAGS.master,
  namespace: stringFlag({
    name: "namespace",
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
  const kubeconfig = values.kubeconfig ?? defaultKubeconfig();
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
    ...connect({ kubeconfig, context: values.gone?.includes(name) ? hubEntry.context : context }),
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
    ...connect({ kubeconfig: values.kubeconfig ?? defaultKubeconfig() }),
  };
  return action(hub).finally(() => hub.client.close());
}

/**
 * In a pod, this uses the service account, unless a context or kubeconfig is given: a CI runner may be a pod
 * in a different cluster.
 */
export async function withInstallation<T>(
  { kubeconfig, context, master }: FlagValues<typeof INSTALLATION_FLAGS>,
  action: (client: KubeClient) => Promise<T>,
): Promise<T> {
  const inCluster =
    process.env.KUBERNETES_SERVICE_HOST !== undefined && context === undefined && !process.env.KUBECONFIG;
  const { client } = connect({
    kubeconfig: kubeconfig ?? (inCluster ? undefined : defaultKubeconfig()),
    context,
    master,
  });
  return action(client).finally(() => client.close());
}

function connect(source: Parameters<typeof loadClusterConfig>[0]) {
  const config = loadClusterConfig(source, interactiveHost);
  return { config, client: createKubeClient({ config, userAgent: "kgctl" }) };
}

/** Context names of cloud providers contain characters that a cluster name in a ClusterMesh may not. */
function parseContext(text: string): { readonly name: string; readonly context: string } {
  const [, name = text, context = text] = /^([a-z0-9-]+)=(.+)$/.exec(text) ?? [];
  if (/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name)) return { name, context };
  throw flagError(
    CONTEXT_FLAGS.contexts,
    `a cluster name must be a DNS label of a-z, 0-9 and -; use --context NAME=${context}`,
  );
}

function defaultKubeconfig(): string {
  const [file = join(homedir(), ".kube", "config"), ...more] = (process.env.KUBECONFIG ?? "")
    .split(delimiter)
    .filter(Boolean);
  if (more.length === 0) return file;
  throw new UsageError(
    "cannot use KUBECONFIG: it names several files; merge them with `kubectl config view --flatten` and pass --kubeconfig FILE",
  );
}
