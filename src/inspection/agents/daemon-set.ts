/** Operations on the agents' DaemonSet. API errors are thrown as `KubeError`. */
import {
  DAEMON_SETS,
  type DaemonSetObject,
  type KubeClient,
  PODS,
  type PodObject,
} from "../../kube/index.ts";
import { Semaphore, sleep, systemClock } from "../../runtime/index.ts";
import { podSelection } from "./pods.ts";

export interface AgentDaemonSet {
  readonly client: Pick<KubeClient, "get" | "list" | "patch">;
  readonly namespace: string;
  readonly name: string;
}

/** Allows for a first WireGuard handshake that is retried after 5 s. */
const PROBE_TIMEOUT_MS = 10_000;
const CONCURRENT_PROBES = 32;
const POLL_INTERVAL_MS = 1_000;

/** Requests /readyz from every agent. Sorted by node; `problem` is undefined for a ready agent. */
export async function probeAgents(daemonSet: AgentDaemonSet, port: number) {
  const semaphore = new Semaphore(CONCURRENT_PROBES);
  const probes = (await listPods(daemonSet)).map((pod) =>
    semaphore.run(async () => ({ node: nodeName(pod), problem: await probe(pod, port) })),
  );
  return (await Promise.all(probes)).sort((a, b) => (a.node < b.node ? -1 : 1));
}

async function probe({ status }: PodObject, port: number): Promise<string | undefined> {
  const address = status?.podIP;
  if (address === undefined) return "its pod has not started";
  const host = address.includes(":") ? `[${address}]` : address;
  try {
    const response = await fetch(`http://${host}:${port}/readyz`, {
      signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
    });
    const text = await response.text();
    return response.ok ? undefined : text.trim().replaceAll("\n", "; ");
  } catch (error) {
    const { cause } = error as { readonly cause?: unknown };
    return `no response from ${host}:${port}: ${cause instanceof Error ? cause.message : error}`;
  }
}

/**
 * Makes the DaemonSet run `kg clean-up --wait`, and waits until every pod is ready. Returns the nodes that
 * are not clean after the timeout. It is safe to call again.
 */
export async function cleanUpNodes(
  daemonSet: AgentDaemonSet,
  timeoutMs: number,
  print: (line: string) => void,
): Promise<readonly string[]> {
  const { client, namespace, name } = daemonSet;
  const deadline = systemClock.elapsed() + timeoutMs;
  // The container's args are kept, because they tell `kg clean-up` what to remove.
  const patch = [
    { op: "replace", path: "/spec/template/spec/containers/0/command", value: ["kg", "clean-up", "--wait"] },
    {
      op: "replace",
      path: "/spec/updateStrategy",
      value: { type: "RollingUpdate", rollingUpdate: { maxUnavailable: "100%" } },
    },
  ];
  await client.patch(DAEMON_SETS, name, patch, { kind: "json", namespace });
  for (let printed = ""; ; await sleep(systemClock, POLL_INTERVAL_MS)) {
    const { clean, total } = progress(await client.get(DAEMON_SETS, name, { namespace }));
    const line =
      total === undefined ? "waiting for the rollout to start" : `${clean} of ${total} nodes are clean`;
    if (line !== printed) print(line);
    printed = line;
    if (clean === total) return [];
    if (systemClock.elapsed() > deadline) return pendingNodes(await listPods(daemonSet), total);
  }
}

/** `total` is undefined until the DaemonSet controller has seen the change. Old agent pods are ready too. */
function progress({ metadata, status = {} }: DaemonSetObject): { clean: number; total: number | undefined } {
  const { observedGeneration = 0, desiredNumberScheduled = 0, updatedNumberScheduled = 0 } = status;
  if (observedGeneration < (metadata.generation ?? 0)) return { clean: 0, total: undefined };
  const old = desiredNumberScheduled - updatedNumberScheduled;
  return { clean: Math.max(0, (status.numberReady ?? 0) - old), total: desiredNumberScheduled };
}

/** Never empty, because the caller would then uninstall while some nodes still run the mesh. */
function pendingNodes(pods: readonly PodObject[], total = 0): readonly string[] {
  const isClean = ({ spec, status }: PodObject) =>
    spec?.containers?.[0]?.command?.includes("clean-up") &&
    status?.conditions?.some((condition) => condition.type === "Ready" && condition.status === "True");
  const names = pods.filter((pod) => !isClean(pod)).map(nodeName);
  if (total > pods.length) return [...names, `${total - pods.length} without a pod`];
  return names.length > 0 ? names : ["all nodes (the DaemonSet's status is out of date)"];
}

async function listPods({ client, namespace, name }: AgentDaemonSet): Promise<readonly PodObject[]> {
  const daemonSet = await client.get(DAEMON_SETS, name, { namespace });
  return (await client.list(PODS, { ...podSelection(daemonSet), namespace })).items;
}

function nodeName({ spec, metadata }: PodObject): string {
  return spec?.nodeName ?? metadata.name;
}
