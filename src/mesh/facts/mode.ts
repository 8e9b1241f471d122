/** What all agents of a mesh have in common: whether they are Kilomesh's, and the level that they support. */
import type { Mode } from "../kilo-compatibility.ts";
import type { NodeObject } from "../objects.ts";
import { AGENT_LEVEL, agentLevel, runsKilomesh } from "./agent-info.ts";
import { ANNOTATIONS, annotationsOf } from "./annotations.ts";

/** Considers every node that has a key, ready or not. An empty mesh is in mode `kilomesh`. */
export function meshMode(nodes: readonly NodeObject[]): Mode {
  return nodes.filter(hasKey).every(runsKilomesh) ? "kilomesh" : "kilo";
}

/** The level that all agents support. Like `meshMode`, it considers every node that has a key. */
export function meshLevel(nodes: readonly NodeObject[]): number {
  return nodes.filter(hasKey).reduce((lowest, node) => Math.min(lowest, agentLevel(node)), AGENT_LEVEL);
}

export function hasKey(node: NodeObject): boolean {
  return (annotationsOf(node)[ANNOTATIONS.key] ?? "") !== "";
}
