/** Computes the annotations that an agent writes to its own Node. */
import { PAUSE_ENDED, PAUSED } from "../../health/index.ts";
import { type InterfaceAddress, isLocal, parseInterfaceAddress } from "../../ip/index.ts";
import { type Endpoint, formatEndpoint, parseEndpoint, socketEndpoint } from "../../wireguard/index.ts";
import { type Mode, rulesFor } from "../kilo-compatibility.ts";
import { AGENT_ANNOTATION } from "../names.ts";
import type { NodeObject } from "../objects.ts";
import { agentAnnotation, announcedVersion } from "./agent-info.ts";
import {
  ANNOTATIONS,
  annotationsOf,
  type Granularity,
  isNoneValue,
  lastSeenOf,
  PAUSE_SUFFIX,
  readBareAddress,
} from "./annotations.ts";
import type { DiscoveredAddresses } from "./discover-addresses.ts";
import { type DiscoveredEndpoint, formatDiscoveredEndpoints } from "./discovered-endpoints.ts";

/** As in Kilo, an undefined value is written as an empty string instead of being deleted. */
export interface OwnAnnotations {
  /** A forced endpoint is copied here. */
  readonly endpoint?: Endpoint | undefined;
  readonly internalIP?: InterfaceAddress | undefined;
  /** The key, or the text with which a clone withholds it. */
  readonly publicKey: string;
  readonly wireguardIP?: InterfaceAddress | undefined;
  readonly discoveredEndpoints: readonly DiscoveredEndpoint[];
  readonly granularity: Granularity;
  readonly cniCompatibilityIP?: InterfaceAddress | undefined;
}

/** Every annotation that an agent writes, and that cleanup therefore removes. */
export const OWN_ANNOTATIONS: readonly string[] = [
  ANNOTATIONS.endpoint,
  ANNOTATIONS.internalIP,
  ANNOTATIONS.key,
  ANNOTATIONS.lastSeen,
  ANNOTATIONS.wireguardIP,
  ANNOTATIONS.discoveredEndpoints,
  ANNOTATIONS.granularity,
  ANNOTATIONS.cniCompatibilityIP,
  AGENT_ANNOTATION,
];

export interface CheckIn {
  /** Unix seconds. */
  readonly now: number;
  /** See `formatAgentInfo`. */
  readonly version: string;
  /** The kubelet's tag, if check-ins may pause. */
  readonly pauseTag?: string | undefined;
}

/** Annotations to set, by name. */
export type AnnotationPatch = Readonly<Record<string, string>>;

/**
 * Returns the changed annotations plus a check-in, or undefined if nothing changed. An outdated check-in does
 * not count as a change, but a missing agent annotation or another version does. So does a pause that has ended
 * or must end. A pause begins only with a periodic check-in, so that the agents do not all write at once.
 */
export function ownAnnotationPatch(
  node: NodeObject,
  own: OwnAnnotations,
  checkIn: CheckIn,
): AnnotationPatch | undefined {
  const annotations = annotationsOf(node);
  const changed = Object.entries(formatAnnotations(own)).filter(([name, text]) => annotations[name] !== text);
  const lastSeen = lastSeenOf(node);
  const hasPaused = lastSeen === PAUSED || lastSeen === PAUSE_ENDED;
  const isCurrent = announcedVersion(node) === checkIn.version && (!hasPaused || staysPaused(node, checkIn));
  if (changed.length === 0 && isCurrent) return undefined;
  const pauseTag = hasPaused ? checkIn.pauseTag : undefined;
  return { ...Object.fromEntries(changed), ...checkInPatch({ ...checkIn, pauseTag }) };
}

/** The patch for a periodic check-in. */
export function checkInPatch({ now, version, pauseTag }: CheckIn): AnnotationPatch {
  const lastSeen = pauseTag === undefined ? now : PAUSE_ENDED;
  const tagged = version.replace(PAUSE_SUFFIX, `+pause${pauseTag ?? ""}`);
  return { [ANNOTATIONS.lastSeen]: String(lastSeen), [AGENT_ANNOTATION]: agentAnnotation(tagged, lastSeen) };
}

/** Whether the Node needs no periodic check-in. */
export function staysPaused(node: NodeObject, { pauseTag }: Pick<CheckIn, "pauseTag">): boolean {
  return pauseTag !== undefined && lastSeenOf(node) === PAUSED;
}

/**
 * Applies a patch locally, so that an agent can plan with what it is about to write and needs only one write.
 */
export function withAnnotations(node: NodeObject, patch: AnnotationPatch): NodeObject {
  const annotations = { ...annotationsOf(node), ...patch };
  return { ...node, metadata: { ...node.metadata, annotations } };
}

function formatAnnotations(own: OwnAnnotations): AnnotationPatch {
  return {
    [ANNOTATIONS.endpoint]: own.endpoint === undefined ? "" : formatEndpoint(own.endpoint),
    [ANNOTATIONS.internalIP]: own.internalIP?.text ?? "",
    [ANNOTATIONS.key]: own.publicKey,
    [ANNOTATIONS.wireguardIP]: own.wireguardIP?.text ?? "",
    [ANNOTATIONS.discoveredEndpoints]: formatDiscoveredEndpoints(own.discoveredEndpoints),
    [ANNOTATIONS.granularity]: own.granularity,
    [ANNOTATIONS.cniCompatibilityIP]: own.cniCompatibilityIP?.text ?? "",
  };
}

export interface OwnAddresses {
  readonly endpoint?: Endpoint | undefined;
  readonly internalIP?: InterfaceAddress | undefined;
}

/**
 * Returns the endpoint and internal IP to announce: the forced values, or else the discovered ones.
 *
 * Unlike Kilo, the agent replaces an old announcement when the port or address changes or a `force-`
 * annotation is removed. It keeps the old one only if the host has no usable address, so that a link that is
 * briefly down does not change the topology.
 */
export function ownAddresses(
  node: NodeObject,
  discovered: DiscoveredAddresses,
  port: number,
  mode: Mode,
): OwnAddresses {
  const annotations = annotationsOf(node);
  const found = discovered.external === undefined ? announced(node) : discoveredAddresses(discovered, port);
  return {
    endpoint: forcedEndpoint(annotations[ANNOTATIONS.forceEndpoint], found.endpoint, mode),
    internalIP: forcedInternalIP(annotations[ANNOTATIONS.forceInternalIP], found.internalIP),
  };
}

function discoveredAddresses({ external, internalIP }: DiscoveredAddresses, port: number): OwnAddresses {
  return { endpoint: external && socketEndpoint(external, port), internalIP };
}

function announced(node: NodeObject): OwnAddresses {
  const annotations = annotationsOf(node);
  return {
    endpoint: parseEndpoint(annotations[ANNOTATIONS.endpoint] ?? ""),
    internalIP: parseInterfaceAddress(annotations[ANNOTATIONS.internalIP] ?? ""),
  };
}

function forcedEndpoint(
  text: string | undefined,
  found: Endpoint | undefined,
  mode: Mode,
): Endpoint | undefined {
  if (text === undefined) return found;
  if (rulesFor(mode).allowsNoEndpoint && isNoneValue(text)) return undefined;
  // Kilo and older agents reject capitals, and then use the endpoint that is published here.
  const forced = parseEndpoint(text.toLowerCase());
  const isUsable = forced !== undefined && (forced.kind === "name" || !isLocal(forced.address));
  return isUsable ? forced : found;
}

function forcedInternalIP(
  text: string | undefined,
  found: InterfaceAddress | undefined,
): InterfaceAddress | undefined {
  if (text === undefined) return found;
  if (isNoneValue(text)) return undefined;
  const forced = parseInterfaceAddress(text) ?? readBareAddress(text);
  return forced !== undefined && !isLocal(forced.address) ? forced : found;
}
