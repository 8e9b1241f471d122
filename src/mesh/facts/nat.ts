/** What a Node object says about NAT in front of the node. */
import { isPublic } from "../../ip/index.ts";
import type { NodeFacts } from "./node.ts";

/**
 * Seconds. Routers keep a UDP mapping for 30 s or more, but one that restarts forgets it at once, and the node
 * is then unreachable until its next keepalive.
 */
export const AUTOMATIC_KEEPALIVE = 10;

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
