/** Whose mesh it is: Kilo's rules hold while a single agent of Kilo's may take part (design, "Whose mesh"). */
import type { CheckInTiming } from "../../health/index.ts";
import { AGENT_ANNOTATION } from "../names.ts";
import type { NodeObject } from "../objects.ts";
import { ANNOTATIONS, annotationsOf } from "./annotations.ts";

/** `kilo`: the contract of kilo.md §0 binds. `kilomesh`: all agents are ours. */
export type Mode = "kilo" | "kilomesh";

/** Decided over all nodes that carry a key, ready or not. A mesh without any node is ours. */
export function meshMode(nodes: readonly NodeObject[]): Mode {
  return nodes.filter(carriesKey).every(hasOurAgent) ? "kilomesh" : "kilo";
}

/** Kilo's agents compare `last-seen` with their own clock, and all agents must agree on who is a member. */
export function checkInTiming(mode: Mode): CheckInTiming {
  return mode === "kilomesh" ? "receipt" : "timestamp";
}

/**
 * The value of `kilomesh.io/agent`: version and last-seen. It counts only while its second word equals the `last-seen` annotation:
 * an agent of Kilo's after a roll-back writes last-seen alone, and the annotation of ours that it left behind is void.
 */
export function agentAnnotation(version: string, lastSeen: number): string {
  return `${version} ${lastSeen}`;
}

/** Ends the version, which older agents do not look at. A third word would tell them that an agent of Kilo's runs there. */
const NO_TUNNEL = "+no-tunnel";

/** The version as an agent tells it while WireGuard does not work on its host. */
export function versionWithoutTunnel(version: string): string {
  return `${version}${NO_TUNNEL}`;
}

/** Whether the node's agent says that WireGuard does not work there. */
export function saysNoTunnel(node: NodeObject): boolean {
  const [version = ""] = (annotationsOf(node)[AGENT_ANNOTATION] ?? "").split(" ");
  return version.endsWith(NO_TUNNEL);
}

/** Whether an agent of ours wrote the node's last check-in. */
export function hasOurAgent(node: NodeObject): boolean {
  const annotations = annotationsOf(node);
  const text = annotations[AGENT_ANNOTATION] ?? "";
  const space = text.indexOf(" ");
  const isTwoWords = space > 0 && space < text.length - 1 && text.lastIndexOf(" ") === space;
  return isTwoWords && text.slice(space + 1) === annotations[ANNOTATIONS.lastSeen];
}

function carriesKey(node: NodeObject): boolean {
  return (annotationsOf(node)[ANNOTATIONS.key] ?? "") !== "";
}
