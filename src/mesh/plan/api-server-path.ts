/**
 * Decides whether a host reaches the API server through the mesh or bypasses it. This matters when the API
 * server listens on the internal IP of a remote node. A host whose key is not yet published gets no reply
 * through the mesh, so without the bypass it could never publish its key.
 */

import { STALE_AFTER_SECONDS } from "../../health/index.ts";
import type { InterfaceAddress } from "../../ip/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import { ANNOTATIONS, annotationsOf, lastSeenOf } from "../facts/annotations.ts";
import { parseNode } from "../facts/mesh.ts";
import { meshLevel } from "../facts/mode.ts";
import { checkInTiming, type Mode } from "../kilo-compatibility.ts";
import type { NodeObject } from "../objects.ts";
import type { PlanInput } from "../options.ts";

/** A healthy watch receives this node's check-in every 30 s, or a bookmark every 60 s if check-ins fail. */
const SILENCE_TIMEOUT_SECONDS = 90;

/** Long enough to reconnect. Two attempts fit in the 60 s that other nodes wait after an outage. */
const ATTEMPT_SECONDS = 30;

export interface ApiServerPathInput {
  readonly publicKey: PublicKey;
  readonly internalIP?: InterfaceAddress | undefined;
  /** Whether the last contact with the API server bypassed the mesh. */
  readonly lastContactBypassedMesh: boolean;
  /** See `isApiServerStale`. */
  readonly isServerStale: boolean;
}

/**
 * Whether to bypass the mesh now.
 *
 * While the API server responds, the mesh is bypassed if this host's Node has an outdated key or internal IP.
 * The bypass then lasts until a check-in succeeds, after which the other side replies through the mesh. It also
 * lasts while the server's node is stale, because that node may have lost its tunnels.
 *
 * While the API server is silent, the two paths alternate. An outage looks the same as a dead path, such as
 * that of a follower whose leader died or of a host that the other nodes have dropped.
 * @param own this host's Node as the API server has it
 */
export function shouldBypassMesh(
  own: NodeObject,
  { publicKey, internalIP, lastContactBypassedMesh, isServerStale }: ApiServerPathInput,
  { now, apiServerLastContact = now }: Pick<PlanInput, "now" | "apiServerLastContact">,
): boolean {
  const attempt = apiServerAttempt(now - apiServerLastContact);
  if (attempt > 0) return lastContactBypassedMesh === (attempt % 2 === 0);
  const annotations = annotationsOf(own);
  const isPublished =
    annotations[ANNOTATIONS.key] === publicKey &&
    (annotations[ANNOTATIONS.internalIP] ?? "") === (internalIP?.text ?? "");
  const isStale = apiServerLastContact - lastSeenOf(own) >= STALE_AFTER_SECONDS;
  return !isPublished || (lastContactBypassedMesh && (isStale || isServerStale));
}

/** Whether the API server's addresses include internal IPs, and all their nodes are stale. */
export function isApiServerStale({ nodes, own, liveness, options }: PlanInput, mode: Mode): boolean {
  const servers = new Set(
    [...(own.apiServer ?? []), ...(own.proxiedApiServers ?? [])].map(({ text }) => text),
  );
  const context = { mode, level: meshLevel(nodes), topologyLabel: options.topologyLabel };
  const isServer = (node: NodeObject) =>
    parseNode(node, context).facts.hosts.some(({ base }) => servers.has(base.text));
  const isStale = (node: NodeObject) =>
    liveness?.isAlive({ name: node.metadata.name, lastSeen: lastSeenOf(node) }, checkInTiming(mode)) ===
    false;
  // Every check-in replaces a Node object, so parsing the live ones would take long on every resync.
  return nodes.filter(isStale).some(isServer) && nodes.filter(isServer).every(isStale);
}

/**
 * Numbers the attempts to reach a silent API server, from 1. Returns 0 before the timeout. Replan when it
 * changes.
 */
export function apiServerAttempt(silentSeconds: number): number {
  return Math.max(0, Math.floor((silentSeconds - SILENCE_TIMEOUT_SECONDS) / ATTEMPT_SECONDS) + 1);
}
