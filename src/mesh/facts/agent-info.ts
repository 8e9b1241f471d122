/**
 * Reads and writes the `kilomesh.io/agent` annotation, for example `0.1.0+level3+nat 1700000000`.
 *
 * The first field is the agent's version, with one suffix for each thing that it announces. Anything new must be
 * a suffix too: older agents ignore those, their node guard allows them, and their first check-in after a
 * rollback removes them. They would take a third field to mean a Kilo agent.
 *
 * The second field repeats `last-seen`. After a rollback, Kilo updates only `last-seen`, which invalidates the
 * leftover annotation.
 */
import { MAX_RECORDED_EPOCH } from "../../health/index.ts";
import { hashText } from "../hash.ts";
import { AGENT_ANNOTATION } from "../names.ts";
import type { NodeObject } from "../objects.ts";
import { ANNOTATIONS, annotationsOf, PAUSE_SUFFIX } from "./annotations.ts";

/**
 * What an agent supports, for behaviour on which agents must agree. Each level includes those below it.
 * - 0: Kilo.
 * - 1: a Kilomesh agent that announces no level.
 * - 2: endpoint candidates, NAT detection, and IPv6 routes inside a location.
 * - 3: gateway failover.
 */
export const AGENT_LEVEL = 3;

export const FAILOVER_LEVEL = 3;

/** The number of nodes that one agent can vouch for. */
export const MAX_VOUCHES = 8;

export interface AgentInfo {
  /** Without suffixes. Must not contain spaces. */
  readonly version: string;
  /** See `AGENT_LEVEL`. */
  readonly level: number;
  /** Tags of the late nodes that this agent keeps in the mesh. See `vouching.ts`. */
  readonly vouches: readonly string[];
  /** See `check-in-pause.ts`. */
  readonly offersPause: boolean;
  readonly vxlan: VxlanSupport;
  /** Undefined unless the agent supports relays. On a leader with standbys, how many other leaders it reaches by one. */
  readonly relayedLeaders?: number | undefined;
  readonly isBehindNat: boolean;
  readonly claim: RecordedClaim | undefined;
  /** WireGuard does not work on the agent's host. */
  readonly hasWireGuardFailure: boolean;
}

/** What an agent writes. It announces nothing for a field that is left out. */
export type OwnAgentInfo = Pick<AgentInfo, "version"> & Partial<AgentInfo>;

/** What an agent announces about its VXLAN link. See `plan/vxlan-trial.ts` for trials. */
export interface VxlanSupport {
  /** Neighbours must send it no traffic over VXLAN, because the link has failed or is on trial. */
  readonly isRefused: boolean;
  /** It has the link, and answers the probes of a trial through it. */
  readonly answersProbes: boolean;
  readonly isOnTrial: boolean;
  /** Set by `--vxlan`. Two nodes use the link for all their traffic once both are `active`. */
  readonly forAll?: "active" | "trial" | undefined;
}

/** A node's claim to lead its location. */
interface RecordedClaim {
  readonly epoch: number;
  /** Binds the claim to one location, so that a node that is moved does not take over its new one. */
  readonly locationTag: string;
}

const RELAY_SUFFIX = /\+relay(\d{0,6})[+ ]/;

const NO_VXLAN: VxlanSupport = { isRefused: false, answersProbes: false, isOnTrial: false };

export function agentInfoOf(node: NodeObject): AgentInfo {
  const text = textOf(node);
  const level = agentLevel(node);
  const [, epoch, locationTag] = /\+gateway([1-9]\d{0,9})\.([0-9a-z]+)[+ ]/.exec(text) ?? [];
  const relayed = level > 0 ? RELAY_SUFFIX.exec(text)?.[1] : undefined;
  return {
    version: /^[^+ ]*/.exec(text)?.[0] ?? "",
    level,
    vouches: /\+vouch([0-9a-z.]+)[+ ]/.exec(text)?.[1]?.split(".", MAX_VOUCHES) ?? [],
    offersPause: offersPause(node),
    vxlan: level > 0 && text.includes("vxlan") ? parseVxlan(text) : NO_VXLAN,
    ...(relayed !== undefined && { relayedLeaders: Number(relayed) }),
    isBehindNat: level > 0 && /\+nat[+ ]/.test(text),
    claim: locationTag === undefined ? undefined : { epoch: Number(epoch), locationTag },
    hasWireGuardFailure: /^[^ ]*\+no-tunnel( |$)/.test(text),
  };
}

/** The first field of the annotation. */
export function formatAgentInfo(info: OwnAgentInfo): string {
  const { level = 1, vouches = [], vxlan = NO_VXLAN, claim } = info;
  return [
    info.version,
    level > 1 && `+level${level}`,
    info.offersPause && "+pause",
    vouches.length > 0 && `+vouch${vouches.join(".")}`,
    vxlan.isRefused && "+no-vxlan",
    vxlan.answersProbes && "+vxlan-probes",
    vxlan.isOnTrial && "+vxlan-trial",
    vxlan.forAll && `+vxlan-all-${vxlan.forAll}`,
    info.relayedLeaders !== undefined && `+relay${info.relayedLeaders || ""}`,
    info.isBehindNat && "+nat",
    claim && `+gateway${claim.epoch}.${claim.locationTag}`,
    // This must stay last, where older agents look for it.
    info.hasWireGuardFailure && "+no-tunnel",
  ]
    .filter(Boolean)
    .join("");
}

/** The whole annotation, from the result of `formatAgentInfo` and the time of the check-in. */
export function agentAnnotation(version: string, lastSeen: number): string {
  return `${version} ${lastSeen}`;
}

/**
 * The first field of the annotation, unparsed and without the kubelet's tag. Undefined unless a Kilomesh agent wrote
 * the last check-in.
 */
export function announcedVersion(node: NodeObject): string | undefined {
  return runsKilomesh(node) ? textOf(node).split(" ", 1)[0]?.replace(PAUSE_SUFFIX, "+pause") : undefined;
}

export function runsKilomesh(node: NodeObject): boolean {
  const text = textOf(node);
  const space = text.indexOf(" ");
  const hasTwoFields = space > 0 && space < text.length - 1 && text.lastIndexOf(" ") === space;
  return hasTwoFields && text.slice(space + 1) === annotationsOf(node)[ANNOTATIONS.lastSeen];
}

export function offersPause(node: NodeObject): boolean {
  return PAUSE_SUFFIX.test(textOf(node)) && runsKilomesh(node);
}

/** The Node without what a check-in changes, or a change of the kubelet's state. */
export function withoutCheckIn(node: NodeObject): NodeObject {
  const version = announcedVersion(node) ?? "";
  const annotations = { ...annotationsOf(node), [ANNOTATIONS.lastSeen]: "", [AGENT_ANNOTATION]: version };
  return { ...node, metadata: { ...node.metadata, annotations }, kubeletTag: undefined };
}

/** The names of the nodes with Kilo's agent or that of version 0.1.0, which ignore `spec.access`. */
export function lacksAccessLists(nodes: readonly NodeObject[]): string[] {
  return nodes
    .filter((node) => annotationsOf(node)[ANNOTATIONS.key] !== undefined)
    .filter((node) => !runsKilomesh(node) || agentInfoOf(node).version === "0.1.0")
    .map(({ metadata }) => metadata.name);
}

/** Cheaper than `agentInfoOf`, for code that visits every node. */
export function agentLevel(node: NodeObject): number {
  return runsKilomesh(node) ? Number(/\+level([1-9]\d{0,3})[+ ]/.exec(textOf(node))?.[1] ?? 1) : 0;
}

/** Undefined for epoch 0, which means no claim. */
export function recordedClaim(epoch: number, location: string): RecordedClaim | undefined {
  return epoch > 0 ? { epoch, locationTag: tagOf(location) } : undefined;
}

/** 0 if the agent has no claim for this location. */
export function claimEpochIn({ claim }: AgentInfo, location: string): number {
  const counts = claim && claim.epoch <= MAX_RECORDED_EPOCH && claim.locationTag === tagOf(location);
  return counts ? claim.epoch : 0;
}

function textOf(node: NodeObject): string {
  return annotationsOf(node)[AGENT_ANNOTATION] ?? "";
}

function parseVxlan(text: string): VxlanSupport {
  const forAll = /\+vxlan-all-(active|trial)[+ ]/.exec(text)?.[1] as VxlanSupport["forAll"];
  return {
    ...(forAll && { forAll }),
    isRefused: /\+no-vxlan[+ ]/.test(text),
    answersProbes: /\+vxlan-probes[+ ]/.test(text),
    isOnTrial: /\+vxlan-trial[+ ]/.test(text),
  };
}

function tagOf(location: string): string {
  return hashText(location).toString(36);
}
