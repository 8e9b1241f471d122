/** What a Node object says about NAT in front of the node. */
import { isLocal, isPublic, parseAddress } from "../../ip/index.ts";
import { type Endpoint, type SocketEndpoint, socketEndpoint } from "../../wireguard/index.ts";
import type { NodeObject } from "../objects.ts";
import type { NodeFacts } from "./node.ts";
import { isPodAddress } from "./node-addresses.ts";

/**
 * Seconds. Routers keep a UDP mapping for 30 s or more, but one that restarts forgets it at once, and the node
 * is then unreachable until its next keepalive.
 */
export const AUTOMATIC_KEEPALIVE = 10;

const MAX_EXTERNAL_ENDPOINTS = 4;

const NONE: readonly SocketEndpoint[] = [];

/**
 * The ExternalIPs and public InternalIPs in a Node's status, with the port on which the node listens. A
 * dual-stack node behind a home router has its global IPv6 address as an InternalIP.
 */
export function externalEndpoints(
  node: NodeObject,
  announced: Endpoint | undefined,
): readonly SocketEndpoint[] {
  if (announced === undefined) return NONE;
  const endpoints = new Map<string, SocketEndpoint>();
  for (const { type, address: text } of node.status?.addresses ?? []) {
    const address = type === "ExternalIP" || type === "InternalIP" ? parseAddress(text) : undefined;
    if (address === undefined || isLocal(address) || isPodAddress(node, address)) continue;
    if (type === "InternalIP" && !isPublic(address)) continue;
    if (announced.kind === "address" && announced.address.text === address.text) continue;
    endpoints.set(address.text, socketEndpoint(address, announced.port));
  }
  return endpoints.size === 0 ? NONE : [...endpoints.values()].slice(0, MAX_EXTERNAL_ENDPOINTS);
}

/** Whether the node's packets may come from an endpoint that its Node object does not list. */
export function mayBeBehindNat(node: NodeFacts): boolean {
  const [announced] = node.endpoints;
  if (node.persistentKeepalive > 0 || announced === undefined) return true;
  if (node.hasForcedEndpoint || announced.kind === "name") return false;
  return announced.address.family === 6 || !isPublic(announced.address);
}

/** The keepalive interval to expect from a node that turns out to be behind NAT. */
export function keepaliveOf(node: Pick<NodeFacts, "persistentKeepalive">): number {
  return node.persistentKeepalive || AUTOMATIC_KEEPALIVE;
}
