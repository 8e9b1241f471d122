/** The `kilomesh.io/agent` annotation, which shows whether a node runs Kilomesh or Kilo, and what it supports. */
import type { Mode } from "../kilo-compatibility.ts";
import { AGENT_ANNOTATION } from "../names.ts";
import type { NodeObject } from "../objects.ts";
import { ANNOTATIONS, annotationsOf } from "./annotations.ts";

/** Considers every node that has a key, ready or not. An empty mesh is in mode `kilomesh`. */
export function meshMode(nodes: readonly NodeObject[]): Mode {
  return nodes.filter(hasKey).every(runsKilomesh) ? "kilomesh" : "kilo";
}

/**
 * The annotation is valid only while its second field equals `last-seen`. After a rollback, Kilo updates only
 * `last-seen`, which invalidates the leftover annotation.
 */
export function agentAnnotation(version: string, lastSeen: number): string {
  return `${version} ${lastSeen}`;
}

/**
 * What an agent supports, for behaviour on which agents must agree. Each level includes those below it.
 * - 0: Kilo.
 * - 1: a Kilomesh agent that announces no level.
 * - 2: endpoint candidates, NAT detection, and IPv6 routes inside a location.
 * - 3: gateway failover.
 */
export const AGENT_LEVEL = 3;

export const FAILOVER_LEVEL = 3;

/**
 * The level is a suffix of the version. Older agents ignore it, their node guard allows it, and their first
 * check-in after a rollback removes it.
 */
export function versionWithLevel(version: string, level = AGENT_LEVEL): string {
  return `${version}+level${level}`;
}

export function agentLevel(node: NodeObject): number {
  if (!runsKilomesh(node)) return 0;
  const [, level = "1"] = /\+level([1-9]\d{0,3})[+ ]/.exec(annotationsOf(node)[AGENT_ANNOTATION] ?? "") ?? [];
  return Number(level);
}

/** The level that all agents support. Like `meshMode`, it considers every node that has a key. */
export function meshLevel(nodes: readonly NodeObject[]): number {
  return nodes.filter(hasKey).reduce((lowest, node) => Math.min(lowest, agentLevel(node)), AGENT_LEVEL);
}

/** A suffix of the version, which older agents ignore. They would take a third field to mean a Kilo agent. */
const WIREGUARD_FAILURE_SUFFIX = "+no-tunnel";

/** The version that an agent announces while WireGuard does not work on its host. */
export function versionWithWireGuardFailure(version: string): string {
  return `${version}${WIREGUARD_FAILURE_SUFFIX}`;
}

export function reportsWireGuardFailure(node: NodeObject): boolean {
  const [version = ""] = (annotationsOf(node)[AGENT_ANNOTATION] ?? "").split(" ");
  return version.endsWith(WIREGUARD_FAILURE_SUFFIX);
}

/** What an agent announces about its VXLAN link. See `plan/vxlan-trial.ts` for trials. */
export interface VxlanSupport {
  /** Neighbours must send it no traffic over VXLAN, because the link has failed or is on trial. */
  readonly isRefused: boolean;
  /** It has the link, and answers the probes of a trial through it. */
  readonly answersProbes: boolean;
  readonly isOnTrial: boolean;
}

export function versionWithVxlan(version: string, support: Partial<VxlanSupport>): string {
  const { isRefused, answersProbes, isOnTrial } = support;
  const suffixes = [isRefused && "+no-vxlan", answersProbes && "+vxlan-probes", isOnTrial && "+vxlan-trial"];
  return withSuffix(version, suffixes.filter(Boolean).join(""));
}

const NO_VXLAN_SUFFIX: VxlanSupport = { isRefused: false, answersProbes: false, isOnTrial: false };

export function vxlanSupportOf(node: NodeObject): VxlanSupport {
  const text = annotationsOf(node)[AGENT_ANNOTATION] ?? "";
  if (!text.includes("vxlan") || !runsKilomesh(node)) return NO_VXLAN_SUFFIX;
  return {
    isRefused: /\+no-vxlan[+ ]/.test(text),
    answersProbes: /\+vxlan-probes[+ ]/.test(text),
    isOnTrial: /\+vxlan-trial[+ ]/.test(text),
  };
}

/** The version that an agent announces once it has detected NAT. */
export function versionWithNat(version: string): string {
  return withSuffix(version, "+nat");
}

/** The WireGuard failure must stay last, where older agents look for it. */
export function withSuffix(version: string, suffix: string): string {
  const failure = version.endsWith(WIREGUARD_FAILURE_SUFFIX) ? WIREGUARD_FAILURE_SUFFIX : "";
  return `${version.slice(0, version.length - failure.length)}${suffix}${failure}`;
}

export function reportsNat(node: NodeObject): boolean {
  return runsKilomesh(node) && /\+nat[+ ]/.test(annotationsOf(node)[AGENT_ANNOTATION] ?? "");
}

/** Whether a Kilomesh agent wrote the node's last check-in. */
export function runsKilomesh(node: NodeObject): boolean {
  const annotations = annotationsOf(node);
  const text = annotations[AGENT_ANNOTATION] ?? "";
  const space = text.indexOf(" ");
  const hasTwoFields = space > 0 && space < text.length - 1 && text.lastIndexOf(" ") === space;
  return hasTwoFields && text.slice(space + 1) === annotations[ANNOTATIONS.lastSeen];
}

export function hasKey(node: NodeObject): boolean {
  return (annotationsOf(node)[ANNOTATIONS.key] ?? "") !== "";
}
