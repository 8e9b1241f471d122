/**
 * A node whose agent has stopped checking in stays in the mesh while a live neighbour vouches for its data plane.
 * The neighbour lists it in a suffix of its own version, so that everyone who reads the Nodes agrees.
 */
import { hashText } from "../hash.ts";
import type { NodeObject } from "../objects.ts";
import { agentInfoOf, FAILOVER_LEVEL } from "./agent-info.ts";
import { ANNOTATIONS, annotationsOf } from "./annotations.ts";
import { meshLevel } from "./mode.ts";

/** Identifies a node in few characters. It includes the key, so that it does not apply to a new machine. */
export function vouchTag(node: NodeObject): string {
  return hashText(`${node.metadata.name} ${annotationsOf(node)[ANNOTATIONS.key]}`).toString(36);
}

/**
 * The names of the stale nodes that a live node vouches for. Empty unless all agents support failover, because the
 * others would drop those nodes.
 */
export function vouchedNodes(
  nodes: readonly NodeObject[],
  isStale: (node: NodeObject) => boolean,
): Set<string> {
  const stale = new Set(nodes.filter(isStale));
  const tags = new Set(
    stale.size === 0 ? [] : nodes.flatMap((node) => (stale.has(node) ? [] : agentInfoOf(node).vouches)),
  );
  if (tags.size === 0 || meshLevel(nodes) < FAILOVER_LEVEL) return new Set();
  return new Set([...stale].filter((node) => tags.has(vouchTag(node))).map(({ metadata }) => metadata.name));
}

/** The stale nodes that leave the mesh. Returns `stale` itself if nobody vouches for any of them. */
export function withoutVouched(
  stale: ReadonlySet<string>,
  nodes: readonly NodeObject[],
): ReadonlySet<string> {
  if (stale.size === 0) return stale;
  const vouched = vouchedNodes(nodes, ({ metadata }) => stale.has(metadata.name));
  return vouched.size === 0 ? stale : new Set([...stale].filter((name) => !vouched.has(name)));
}
