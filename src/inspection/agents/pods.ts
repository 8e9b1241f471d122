/** Finds the agent's pod on each node, once or continuously. */
import { once } from "node:events";
import {
  createReflector,
  DAEMON_SETS,
  type DaemonSetObject,
  fieldsOf,
  isForbidden,
  isNotFound,
  type KubeClient,
  KubeError,
  PODS,
  type PodObject,
} from "../../kube/index.ts";
import type { PodPort } from "../../kube/port-forward/index.ts";
import { errorMessage, sleep, systemClock } from "../../runtime/index.ts";
import { type NoAnswer, noAnswer } from "../../status/cluster/index.ts";

const DEFAULT_PORT = 1107;

const PAGE_SIZE = 500;

const DAEMON_SET_RETRY_MS = 10_000;

export interface AgentPod extends PodPort {
  readonly node: string;
  readonly phase: string;
  readonly isTerminating: boolean;
}

/** The pods by node name, or why they cannot be listed. */
export type AgentPods = Map<string, AgentPod> | NoAnswer;

export interface DaemonSetName {
  readonly namespace: string;
  readonly daemonSet: string;
}

/** @param daemonSet from a MeshSnapshot. If undefined, the one that `flags` names is read to learn why. */
export async function listAgentPods(
  client: Pick<KubeClient, "get" | "list">,
  daemonSet: DaemonSetObject | undefined,
  flags: DaemonSetName,
  signal: AbortSignal | undefined,
): Promise<AgentPods> {
  try {
    daemonSet ??= await client.get(DAEMON_SETS, flags.daemonSet, { namespace: flags.namespace, signal });
    const selection = podSelection(daemonSet);
    const { items } = await client.list(PODS, { ...selection, limit: PAGE_SIZE, signal });
    return byNode(items.flatMap((pod) => agentPod(pod, selection.namespace) ?? []));
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    return listFailure(error, flags);
  }
}

/**
 * Like `listAgentPods`, but follows changes until the signal aborts. The last list outlasts an outage.
 * @param onChange receives a function, because a rollout changes pods more often than they are needed
 */
export async function watchAgentPods(
  client: KubeClient,
  daemonSet: DaemonSetObject | undefined,
  flags: DaemonSetName,
  signal: AbortSignal,
  onChange: (read: () => AgentPods) => void,
): Promise<void> {
  while (daemonSet === undefined) {
    try {
      daemonSet = await client.get(DAEMON_SETS, flags.daemonSet, { namespace: flags.namespace, signal });
    } catch (error) {
      onChange(() => listFailure(error, flags));
      await sleep(systemClock, DAEMON_SET_RETRY_MS, signal).catch(() => {});
    }
    if (signal.aborted) return;
  }
  const selection = podSelection(daemonSet);
  const report = () => pods.synced && onChange(() => byNode([...pods.items().values()]));
  const pods = createReflector<AgentPod, PodObject>({
    client,
    resource: PODS,
    ...selection,
    pageSize: PAGE_SIZE,
    project: (pod) => agentPod(pod, selection.namespace),
    onChange: report,
    onSynced: report,
    onStatus(status) {
      if (status.kind !== "failed") return;
      if (!pods.synced) onChange(() => listFailure(status.error, flags));
      // A user who may list pods but not watch them gets a new list with each retry.
      else if (isForbidden(status.error)) pods.relist();
    },
  });
  pods.start();
  if (!signal.aborted) await once(signal, "abort");
  await pods.stop();
}

/** The namespace and labels of a DaemonSet's pods. */
export function podSelection({ metadata: { namespace = "" }, spec }: DaemonSetObject) {
  const labels = Object.entries(spec?.selector?.matchLabels ?? {}).map(([key, value]) => `${key}=${value}`);
  return { namespace, labelSelector: labels.join(",") };
}

function listFailure(error: unknown, { namespace, daemonSet }: DaemonSetName): NoAnswer {
  if (isNotFound(error))
    return noAnswer(
      "no-pod",
      `there is no DaemonSet ${namespace}/${daemonSet}; set --namespace and --daemonset`,
    );
  return noAnswer(isForbidden(error) ? "forbidden" : "unreachable", errorMessage(error));
}

/** A node can have two pods during a rollout. The better one comes last, and replaces the other. */
function byNode(pods: readonly AgentPod[]): Map<string, AgentPod> {
  const rank = ({ phase, isTerminating }: AgentPod) =>
    (phase === "Running" ? 2 : 0) + (isTerminating ? 0 : 1);
  return new Map(pods.toSorted((a, b) => rank(a) - rank(b)).map((pod) => [pod.node, pod]));
}

/** Undefined for a pod that is not scheduled yet. */
function agentPod({ metadata, spec, status }: PodObject, namespace: string): AgentPod | undefined {
  if (spec?.nodeName === undefined) return undefined;
  return {
    node: spec.nodeName,
    namespace,
    name: metadata.name,
    port: listenPort(spec.containers ?? []),
    phase: String(fieldsOf(status).phase ?? "Pending"),
    isTerminating: Boolean(metadata.deletionTimestamp),
  };
}

/** The port of `--listen`. If that refers to a variable, the container port named `metrics`. */
function listenPort(containers: readonly unknown[]): number {
  const all = (field: string) => containers.flatMap((container) => fieldsOf(container)[field] ?? []);
  const commandLine = [...all("command"), ...all("args")].join(" ");
  const [, listen] = /(?:^| )--?listen[= ]\S*:(\d+)(?: |$)/.exec(commandLine) ?? [];
  const declared = all("ports")
    .map(fieldsOf)
    .find(({ name }) => name === "metrics")?.containerPort;
  return Number(listen ?? declared ?? DEFAULT_PORT);
}
