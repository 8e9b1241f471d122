/** Decides which gateway of a segment carries the traffic of an external Peer. */
import type { PeerFacts } from "../facts/peer.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { Segment, Topology } from "./topology.ts";

/**
 * Both ends of a tunnel must agree, and a Peer may never learn of a failover. So it is served by the gateway that
 * it names, or else by the elected node, whichever of them leads.
 */
export function servingGateway(
  { elected, gateways }: Pick<Segment, "elected" | "gateways">,
  peer: Pick<PeerFacts, "gateways">,
): ReadyNode {
  return gateways.find(({ node }) => peer.gateways.includes(node.name))?.node ?? elected;
}

/** Whether this host's own tunnel carries the Peer's traffic. */
export function servesPeer({ own, ownNode }: Topology, peer: Pick<PeerFacts, "gateways">): boolean {
  return own !== undefined && servingGateway(own, peer) === ownNode;
}
