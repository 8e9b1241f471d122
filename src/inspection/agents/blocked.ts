/** Lists the ranges that the agents block, and asks them to release some. */
import type { Prefix } from "../../ip/index.ts";
import { fieldsOf, isConflict, isNotFound, type KubeClient, NODES } from "../../kube/index.ts";
import { ANNOTATIONS, addReleaseRequests, compareBytes } from "../../mesh/index.ts";
import { Semaphore } from "../../runtime/index.ts";
import { timeText } from "../../text/index.ts";
import type { Agents } from "./client.ts";

const CONCURRENT_PATCHES = 8;

/** A check-in between the read and the patch is a conflict, and is rare twice in a row. */
const PATCH_ATTEMPTS = 5;

export interface BlockedItem {
  readonly range: string;
  readonly reason: "deleted-node" | "location-down";
  /** When the first node blocked it. Unknown for a location. */
  since?: string | undefined;
  readonly nodes: string[];
}

/** Groups the agents' lists by range. `unknown` has the nodes whose list cannot be read. */
export async function listBlocked(agents: Agents, nodes: readonly string[]) {
  const items = new Map<string, BlockedItem>();
  const add = (node: string, range: string, reason: BlockedItem["reason"], since?: string) => {
    const item = items.get(`${range} ${reason}`) ?? { range, reason, nodes: [] };
    items.set(`${range} ${reason}`, item);
    item.nodes.push(node);
    if (since !== undefined && (item.since === undefined || since < item.since)) item.since = since;
  };
  const unknown: { node: string; message: string }[] = [];
  const ask = async (node: string) => {
    const reply = await agents.status(node);
    const blocked = reply.ok ? reply.value.mesh?.blocked : undefined;
    if (blocked === undefined)
      unknown.push({
        node,
        message: reply.ok ? "the agent is starting, or is of version 0.1.0 (36eba79)" : reply.message,
      });
    for (const range of blocked?.locationIPs ?? []) add(node, range, "location-down");
    for (const { range, since } of blocked?.ranges ?? [])
      add(node, range, "deleted-node", timeText(since * 1000));
  };
  await Promise.all(nodes.map(ask));
  for (const item of items.values()) item.nodes.sort(compareBytes);
  return {
    items: [...items.values()].sort((a, b) => a.range.localeCompare(b.range, "en", { numeric: true })),
    unknown: unknown.sort((a, b) => compareBytes(a.node, b.node)),
  };
}

/** Annotates each Node with the request `id`. Returns the errors of those that it cannot annotate. */
export async function requestRelease(
  client: KubeClient,
  nodes: readonly string[],
  ranges: readonly Prefix[],
  id: string,
): Promise<unknown[]> {
  const queue = new Semaphore(CONCURRENT_PATCHES);
  const results = await Promise.allSettled(
    nodes.map((name) => queue.run(() => annotate(client, name, ranges, id))),
  );
  return results.flatMap((result) => (result.status === "rejected" ? [result.reason] : []));
}

/** The resource version keeps two concurrent commands from overwriting each other's requests. */
async function annotate(
  client: KubeClient,
  name: string,
  ranges: readonly Prefix[],
  id: string,
): Promise<void> {
  const key = ANNOTATIONS.releaseBlocked;
  for (let attempt = 1; ; attempt++) {
    try {
      const { annotations, resourceVersion } = (await client.get(NODES, name)).metadata;
      const requests = addReleaseRequests(String(fieldsOf(annotations)[key] ?? ""), ranges, id);
      await client.patch(
        NODES,
        name,
        { metadata: { resourceVersion, annotations: { [key]: requests } } },
        { kind: "merge" },
      );
      return;
    } catch (error) {
      if (isNotFound(error)) return;
      if (!isConflict(error) || attempt === PATCH_ATTEMPTS) throw error;
    }
  }
}
