/** The names of Node annotations, and parsers for their values. Parsers return undefined for invalid text. */
import { PAUSE_ENDED, PAUSED } from "../../health/index.ts";
import {
  type InterfaceAddress,
  interfaceAddress,
  type Prefix,
  parseAddress,
  parsePrefix,
} from "../../ip/index.ts";
import { type PublicKey, parsePublicKey } from "../../wireguard/index.ts";
import { AGENT_ANNOTATION, ANNOTATION_PREFIX } from "../names.ts";
import type { NodeObject } from "../objects.ts";

export const ANNOTATIONS = {
  endpoint: `${ANNOTATION_PREFIX}endpoint`,
  forceEndpoint: `${ANNOTATION_PREFIX}force-endpoint`,
  internalIP: `${ANNOTATION_PREFIX}internal-ip`,
  forceInternalIP: `${ANNOTATION_PREFIX}force-internal-ip`,
  key: `${ANNOTATION_PREFIX}key`,
  lastSeen: `${ANNOTATION_PREFIX}last-seen`,
  leader: `${ANNOTATION_PREFIX}leader`,
  location: `${ANNOTATION_PREFIX}location`,
  persistentKeepalive: `${ANNOTATION_PREFIX}persistent-keepalive`,
  wireguardIP: `${ANNOTATION_PREFIX}wireguard-ip`,
  discoveredEndpoints: `${ANNOTATION_PREFIX}discovered-endpoints`,
  allowedLocationIPs: `${ANNOTATION_PREFIX}allowed-location-ips`,
  granularity: `${ANNOTATION_PREFIX}granularity`,
  cniCompatibilityIP: `${ANNOTATION_PREFIX}cni-compatibility-ip`,
  blockLocationIPs: "kilomesh.io/block-location-ips",
  relay: "kilomesh.io/relay",
  releaseBlocked: "kilomesh.io/release-blocked",
} as const;

/** WireGuard's keepalive is an unsigned 16-bit number of seconds. */
const MAX_KEEPALIVE_SECONDS = 65_535;

export function annotationsOf(node: NodeObject): Readonly<Record<string, string>> {
  return node.metadata.annotations ?? {};
}

/** As in Kilo, the annotation overrides the label even if it is empty. */
export function locationOf(node: NodeObject, topologyLabel: string): string | undefined {
  return annotationsOf(node)[ANNOTATIONS.location] ?? node.metadata.labels?.[topologyLabel];
}

/** Like Kilo, reads anything but a decimal number as 0. */
function readUnixSeconds(text: string | undefined): number {
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : 0;
}

/** Marks an agent with `--check-ins=false`. While it is paused, a hash of its boot ID and Ready condition follows. */
export const PAUSE_SUFFIX = /\+pause([0-9a-z]*)/;

/** Unix seconds, 0 if the node has never checked in, or `PAUSED`. See `check-in-pause.ts`. */
export function lastSeenOf(node: NodeObject | undefined): number {
  if (node === undefined) return 0;
  const { [ANNOTATIONS.lastSeen]: text, [AGENT_ANNOTATION]: agent = "" } = annotationsOf(node);
  const seconds = readUnixSeconds(text);
  if (seconds !== PAUSE_ENDED || node.kubeletTag === undefined) return seconds;
  return PAUSE_SUFFIX.exec(agent)?.[1] === node.kubeletTag ? PAUSED : seconds;
}

/** Whole seconds, 0..65535. */
export function readKeepalive(text: string): number | undefined {
  const seconds = /^\d{1,9}$/.test(text) ? Number(text) : Number.NaN;
  return seconds <= MAX_KEEPALIVE_SECONDS ? seconds : undefined;
}

/** Parses an address without a prefix length as a /32 or /128. */
export function readBareAddress(text: string): InterfaceAddress | undefined {
  const address = parseAddress(text);
  return address && interfaceAddress(address, address.family === 4 ? 32 : 128);
}

export type Granularity = "location" | "full" | "cross";

export function readGranularity(text: string | undefined): Granularity | undefined {
  return text === "location" || text === "full" || text === "cross" ? text : undefined;
}

export type RelayUse = "prefer" | "never";

export function readRelayUse(text: string): RelayUse | undefined {
  const word = text.trim().toLowerCase();
  if (word === "prefer" || word === "never") return word;
  // Someone who writes this wants no relayed traffic, which may cost money.
  return isFalseValue(text) ? "never" : undefined;
}

/** Whether a boolean annotation is `false`, `0` or `no`, in any case. */
export function isFalseValue(text: string): boolean {
  return /^\s*(false|0|no)\s*$/i.test(text);
}

export function readBoolean(text: string): boolean | undefined {
  if (isFalseValue(text)) return false;
  return /^\s*(true|1|yes)\s*$/i.test(text) || undefined;
}

/** Whether a `force-` annotation declares that the node has no such address. */
export function isNoneValue(text: string): boolean {
  return text === "" || text === "-";
}

/**
 * Parses a comma-separated list, allowing white space around entries. Invalid entries are returned
 * separately.
 */
export function readPrefixList(text: string): { prefixes: Prefix[]; invalid: string[] } {
  const prefixes: Prefix[] = [];
  const invalid: string[] = [];
  for (const entry of text.split(",").map((part) => part.trim())) {
    const prefix = parsePrefix(entry);
    if (prefix !== undefined) prefixes.push(prefix);
    else if (entry !== "") invalid.push(entry);
  }
  return { prefixes, invalid };
}

/**
 * Precedes the key in the `key` annotation of a clone. Kilo and older agents cannot parse the result, so they
 * leave the node out.
 */
export const WITHHELD_KEY_PREFIX = "duplicate:";

export function readWithheldKey(text: string): PublicKey | undefined {
  return text.startsWith(WITHHELD_KEY_PREFIX)
    ? parsePublicKey(text.slice(WITHHELD_KEY_PREFIX.length))
    : undefined;
}
