/**
 * Groups nodes into segments. Each segment has one leader, which holds the WireGuard tunnels to the others.
 */

import type { Granularity } from "../facts/annotations.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import { groupBy } from "../group-by.ts";
import { type Mode, rulesFor } from "../kilo-compatibility.ts";
import { compareBytes, compareNames } from "./order.ts";

export interface SegmentRules {
  readonly granularity: Granularity;
  readonly mode: Mode;
}

/** Segments and their members are sorted by name, so `location:…` precedes `node:…`. */
export function groupBySegment(nodes: readonly ReadyNode[], rules: SegmentRules): Map<string, ReadyNode[]> {
  const groups = groupBy(nodes.toSorted(compareNames), (node) => segmentName(node, rules.granularity));
  return new Map([...groups].sort(([a], [b]) => compareBytes(a, b)));
}

/** `location:<location>`, or `node:<name>` in `full` and `cross` and for a node without internal IP. */
export function segmentName(node: NodeFacts, granularity: Granularity): string {
  const isAlone = granularity !== "location" || node.internalIPs.length === 0;
  return isAlone ? `node:${node.name}` : `location:${node.location}`;
}

/**
 * Names the group of nodes that reach each other without WireGuard. It is the segment, except with
 * granularity `cross`, where it is the location.
 */
export function neighbourhood(node: NodeFacts, rules: SegmentRules): string {
  if (rules.granularity !== "cross") return segmentName(node, rules.granularity);
  const isAlone = node.internalIPs.length === 0 && rulesFor(rules.mode).tunnelsToNodesWithoutInternalIP;
  return isAlone ? `node:${node.name}` : `location:${node.location}`;
}
