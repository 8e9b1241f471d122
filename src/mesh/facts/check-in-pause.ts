/**
 * Lets agents pause their check-ins, which every agent of the cluster would receive.
 *
 * An agent with `--check-ins=false` announces `+pause`. Once all readers of check-ins have agreed, it appends a tag
 * for the state of its kubelet, and stops writing. The kubelet's Lease then stands in for the check-ins: if it expires,
 * or the machine reboots, the tag no longer matches, and the agent has to write again or go stale.
 */
import { hashText } from "../hash.ts";
import { CLUSTERMESH_LABELS } from "../names.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import { offersPause } from "./agent-info.ts";
import { hasKey } from "./mode.ts";
import { PEER_ANNOTATIONS } from "./peer-gateways.ts";

interface KubeletStatus {
  readonly conditions?: unknown;
  readonly nodeInfo?: { readonly bootID?: unknown } | null | undefined;
}

/**
 * The `kubeletTag` field of a Node with this status. A kubelet that reports `Ready=False` is alive: it may just be
 * waiting for this agent's CNI file. The node controller sets `Unknown` when the Lease expires.
 */
export function kubeletTagOf(status: unknown): Pick<NodeObject, "kubeletTag"> {
  const { conditions, nodeInfo }: KubeletStatus = status ?? {};
  const ready = Array.isArray(conditions) ? conditions.find((each) => each?.type === "Ready") : undefined;
  if (ready?.status !== "True" && ready?.status !== "False") return {};
  return { kubeletTag: hashText(JSON.stringify([ready.lastTransitionTime, nodeInfo?.bootID])).toString(36) };
}

/** What keeps the agents checking in. Both lists are empty if they may pause. */
export interface PauseObstacles {
  /** The nodes whose agents are too old to pause their check-ins, or run without `--check-ins=false`. */
  readonly nodes: readonly string[];
  /** The ClusterMeshes whose controllers may take a paused node for stale. */
  readonly meshes: readonly string[];
}

export function pauseObstacles(nodes: readonly NodeObject[], peers: readonly PeerObject[]): PauseObstacles {
  const meshes = peers.flatMap(({ metadata: { labels, annotations } }) =>
    annotations?.[PEER_ANNOTATIONS.checkIns] === undefined ? (labels?.[CLUSTERMESH_LABELS.mesh] ?? []) : [],
  );
  return {
    nodes: nodes.filter((node) => hasKey(node) && !offersPause(node)).map(({ metadata }) => metadata.name),
    meshes: [...new Set(meshes)],
  };
}

export function mayPause(nodes: readonly NodeObject[], peers: readonly PeerObject[]): boolean {
  return Object.values(pauseObstacles(nodes, peers)).every(({ length }) => length === 0);
}
